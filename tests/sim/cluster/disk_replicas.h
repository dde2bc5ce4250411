// Replicas as they are on a chunkserver's disk: with files of their own, or, small ones, in the log alone (put_log.h).
#pragma once

#include <map>
#include <string>

#include "chunkserver/disk/replica_format.h"
#include "tests/sim/world/disk.h"

namespace picket::sim {

struct DiskReplica {
  cs::Slot slot;
  InodePtr file;      // that has its bytes; null: there are none
  uint64_t at = 0;    // where they begin in it
  uint64_t size = 0;  // how many there are

  std::string Read(uint64_t offset, size_t size) const;
};

// By chunk: each with a valid slot. `dir` is the server's.
std::map<ChunkId, DiskReplica> ReplicasOn(const SimDisk& disk, const std::string& dir);

}  // namespace picket::sim
