// SCRUB_REPLICAS: an operator's question, or wish, which the master hands on.
// Runs on the chunkserver's executor.
#pragma once

#include "chunkserver/fence/order_gate.h"
#include "chunkserver/maintenance/scrubber.h"

namespace picket::cs {

class ScrubService {
 public:
  ScrubService(OrderGate& gate, Scrubber& scrubber) : gate_(gate), scrubber_(scrubber) {}

  Task<Result<proto::ScrubReplicasResponse>> Scrub(proto::ScrubReplicasRequest request, Mono deadline);

 private:
  OrderGate& gate_;
  Scrubber& scrubber_;
};

}  // namespace picket::cs
