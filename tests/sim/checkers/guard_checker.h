// Checks each batch of a master against the invariants of guards (docs/protocol/fencing.md). It sees the rows before
// and after the batch and for whom it is staged, and uses none of the master's own checks or tables in memory.
//
//   guard-no-lock      a guarded row changes without the held, exclusive lock, and no exemption covers it
//   guard-unbound      a write session in a guarded tree is not bound to the lock
//   guard-old-stream   the lock is granted while an earlier holder's session in the tree is open
//   guard-link         a file has names on both sides of a border
//   guard-moved        a guarded directory or its lock file has left its path
//   guard-shape        guards nest, a lock file is guarded, or a guarded directory is implicit
//   guard-lost         an armed guard ends or changes without a GUARD request
//   guard-mark-fell    so does a lock's outside mark
//   volume-two-holders a sole writer attaches to a volume that has another attachment
//   dormancy-no-lock   a directory becomes dormant, or changes its role, without its mirror's lock
//
// In a volume, the holder's attachment stands for the lock. While a mirror's copy changes its role, its mirror's guard
// may have others below it, and the holder of that lock may end it, or exchange it with another.
#pragma once

#include <cstdint>

#include "master/metadata/store/meta_store.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

class GuardChecker {
 public:
  explicit GuardChecker(World* world) : world_(world) {}
  // The checker must outlive the store. It reads nothing until some master has staged a guard or a mark.
  void Watch(MetaStore* store);
  // The batches that have changed a guarded row.
  uint64_t guarded_batches() const { return guarded_batches_; }

 private:
  void Check(MetaStore* store, const Batch& batch);

  World* world_;
  bool in_use_ = false;
  uint64_t guarded_batches_ = 0;
};

}  // namespace picket::sim
