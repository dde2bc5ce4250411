// The replication factors that snapshots show. A chunk keeps the highest factor of its file and of the snapshots that
// show it, so that a user who may write the file cannot weaken a snapshot. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "master/metadata/namespace/snapshots/snapshots.h"

namespace picket {

class SnapshotReplication {
 public:
  // Snapshots of the revisions from `from` to below `until` show the row, and its file with this factor.
  struct Period {
    uint64_t from = 0;
    uint64_t until = kNoEnd;
    uint32_t factor = 0;
  };

  SnapshotReplication(MetaStore& store, const Snapshots& snapshots) : store_(store), snapshots_(snapshots) {}

  // The periods within these revisions whose factor is above `floor`. `key` is of the file's inode or of its chunk.
  Result<std::vector<Period>> Above(uint32_t floor, std::string_view key, uint64_t from, uint64_t until) const;
  // The highest of their factors, or else `floor`.
  Result<uint32_t> Highest(uint32_t floor, std::string_view key, uint64_t from, uint64_t until) const;
  // The factor for the chunk that is now at `index` of a file whose own factor is `file_factor`.
  Result<uint32_t> OfChunk(InodeId file, uint64_t index, uint32_t file_factor) const;

 private:
  MetaStore& store_;
  const Snapshots& snapshots_;
};

}  // namespace picket
