// What is asked of all replicas of a server together, kept up as they change: there may be millions, and every heartbeat
// asks. Pure.
#pragma once

#include <cstdint>

#include "chunkserver/disk/replica_format.h"
#include "common/base/sorted_blocks.h"

namespace picket::cs {

class Inventory {
 public:
  struct Totals {
    uint64_t replicas = 0;
    uint64_t bytes = 0;
    uint64_t tombstones = 0;
  };
  // What one chunk has added; kept with its replica.
  struct Share {
    InodeId inode;
    uint32_t bytes = 0;
    ReplicaState state = ReplicaState::kNone;
    bool of_file = false;  // it counts among its file's chunks
  };

  static Share ShareOf(const Slot& slot, uint64_t length);
  // The chunk is now as `slot` says, with `length` bytes; null: nothing is left of it.
  void Update(Share* share, const Slot* slot, uint64_t length);

  const Totals& totals() const { return totals_; }
  // The highest that was seen of the file since it has chunks here; none: 0. Tombstones count, except those of sealed
  // replicas, which are too many. So it can show that a generation is stale, but never that one is not.
  Generation NewestGeneration(InodeId inode) const;

 private:
  struct OfFile {
    InodeId inode;
    Generation newest;
    uint64_t chunks = 0;
    friend InodeId KeyOf(const OfFile& file) { return file.inode; }
  };
  uint64_t& CountOf(ReplicaState state) {
    return state == ReplicaState::kTombstone ? totals_.tombstones : totals_.replicas;
  }

  Totals totals_;
  SortedBlocks<OfFile> files_;
};

}  // namespace picket::cs
