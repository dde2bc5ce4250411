// The blocks that readers are shown: one for each chunk-sized range of a file, holes included. Runs on one executor.
#pragma once

#include <map>

#include "client/hadoop/actor.h"

namespace picket::hadoop_rules {

// A page of a listing with locations ends once it has this many blocks.
inline constexpr uint64_t kBlocksPerListing = 4096;
inline constexpr size_t kLocateLanes = 16;

struct FileBlocks {
  static constexpr uint64_t kMaxBlocks = 32768;  // in one answer

  proto::FileStatus status;
  uint64_t revision = 0;
  uint64_t first = 0;  // the blocks [first, end) overlap the range that was asked for
  uint64_t end = 0;
  uint64_t count = 0;      // of the whole file
  bool last_open = false;  // its last block is being written, and may have more bytes than the status says
  std::map<uint64_t, proto::ChunkLocation> chunks;  // by index

  uint64_t OffsetOf(uint64_t index) const { return index * status.chunk_size(); }
  uint64_t LengthOf(uint64_t index) const;
  // Null for a hole, or outside the range.
  const proto::ChunkLocation* ChunkAt(uint64_t index) const;
};

// Of the file at `path`. The range is extended to the first `min_blocks` blocks.
Task<Status> LocateBlocks(Actor& actor, std::string path, uint64_t offset, uint64_t length, FileBlocks* blocks,
                          uint64_t min_blocks = 0);
// Whether a listing goes on after this error of LocateBlocks: the file has gone, is a special file, or is one that the
// user may list but not read.
bool IsListedWithoutBlocks(const Error& error);

}  // namespace picket::hadoop_rules
