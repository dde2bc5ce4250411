// The files that the fault `scatter` damages: a replicated one and a coded one. One block rots in every replica or
// fragment, a different one in each, so no copy is whole and every byte can still be recovered.
//
// No workload changes these files, and no other fault rots them afterwards. So nothing excuses their loss.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "client/core/file_system.h"
#include "common/base/erasure/code.h"
#include "tests/sim/cluster/cluster.h"

namespace picket::sim {

class ScatteredFiles {
 public:
  ScatteredFiles(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}

  // Writes the file that a fault with this argument hits, and runs the world until it is stored as its policy says.
  // Does nothing in a cluster of fewer than three servers.
  void Prepare(uint64_t pick);
  // Damages that file and begins to read it. Does nothing unless all its copies are intact.
  void Damage(uint64_t pick);
  // After the faults: every file has its bytes.
  void Verify();

  uint64_t damaged() const { return damaged_; }

 private:
  struct File {
    std::string directory;
    bool coded = false;
    uint64_t size = 0;  // 0: it was not written
    proto::ChunkLocation chunk = {};
    std::string path() const { return directory + "/file"; }
  };

  File& FileOf(uint64_t pick) { return files_[pick % files_.size()]; }
  FileSystemOptions ClientOptions() const;
  Task<Status> Write(File* file, ErasureCode code);
  Task<> Read(const File* file, bool must_succeed);
  // On all disks.
  std::vector<DiskReplica> SealedCopies(ChunkId id) const;

  World& world_;
  Cluster& cluster_;
  std::array<File, 2> files_ = {
      {{.directory = "/scattered-replicas"}, {.directory = "/scattered-code", .coded = true}}};
  uint64_t damaged_ = 0;
};

}  // namespace picket::sim
