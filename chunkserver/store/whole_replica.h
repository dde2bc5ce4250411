// A replica that comes in one piece: every byte, sealed from the first moment on.
#pragma once

#include <cstdint>
#include <vector>

#include "chunkserver/disk/replica_format.h"
#include "common/env/buffer.h"

namespace picket::cs {

struct WholeReplica {
  Slot slot;                   // marks, inode, instance, attempt, chunk size; the rest is ReplicaStore::Put's
  Buffer data;                 // not empty
  std::vector<uint32_t> crcs;  // verified, of each block in `data`
  bool sync = false;
};

}  // namespace picket::cs
