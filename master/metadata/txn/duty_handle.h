// The right to stage batches for one of the master's own duties. A client's change needs a Mutation instead.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <utility>

#include "master/metadata/store/master_duty.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class DutyHandle {
 public:
  // See MetaStore.
  Result<uint64_t> Stage(Batch batch) const { return store_->Stage(Named(std::move(batch))); }
  Task<Result<uint64_t>> Commit(Batch batch) const { return store_->Commit(Named(std::move(batch))); }
  Task<Result<uint64_t>> CommitPaced(Batch batch) const { return store_->CommitPaced(Named(std::move(batch))); }

 private:
  // The runner hands a handle to each step of a background task.
  friend class TaskRunner;
  // These have duties that begin with an event, not with a step.
  friend class Attempts;
  friend class ChunkCopier;
  friend class ChunkSuspender;
  friend class Conversion;
  friend class DelegationTable;
  friend class EventLog;
  friend class FencedOrders;
  friend class GatewayList;
  friend class Granter;
  friend class Namespace;
  friend class OpenFileReports;
  friend class Principals;
  friend class Recoverer;
  friend class RestoreFinisher;
  friend class TokenKeys;
  // Defined only in tests and benchmarks.
  friend struct TestDuty;

  DutyHandle(MetaStore& store, MasterDuty duty) : store_(&store), duty_(duty) {}
  Batch Named(Batch batch) const {
    batch.author_.duty = duty_;
    return batch;
  }

  MetaStore* store_;
  MasterDuty duty_;
};

}  // namespace picket
