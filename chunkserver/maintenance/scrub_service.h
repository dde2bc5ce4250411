// SCRUB_REPLICAS: an operator's question, or wish, which the master hands on. The master also asks regularly, to
// learn whether the scrub and the other background tasks work.
// Runs on the chunkserver's executor.
#pragma once

#include "chunkserver/data/read_service.h"
#include "chunkserver/fence/order_gate.h"
#include "chunkserver/maintenance/scrubber.h"
#include "common/obs/background_tasks.h"
#include "common/rpc/deadline.h"

namespace picket::cs {

class ScrubService {
 public:
  ScrubService(OrderGate& gate, Scrubber& scrubber, ReadService& reads, const BackgroundTasks& tasks)
      : gate_(gate), scrubber_(scrubber), reads_(reads), tasks_(tasks) {}

  Task<Result<proto::ScrubReplicasResponse>> Scrub(proto::ScrubReplicasRequest request, Deadline deadline);

 private:
  OrderGate& gate_;
  Scrubber& scrubber_;
  ReadService& reads_;
  const BackgroundTasks& tasks_;
};

}  // namespace picket::cs
