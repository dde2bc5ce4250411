// The files whose new replication factor waits for chunks that they share with copies.
//
// A shared chunk's factor changes in place once all of its files are known here (I243). Otherwise the file gets chunks
// of its own, in the background and with backoff, so that it delays no other file. All of this is soft state, bounded
// by the rows of GoalChanges and rebuilt from them. Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "master/chunks/chunk_table.h"
#include "master/namespace/namespace.h"

namespace picket {

class SharingFiles {
 public:
  SharingFiles(Env& env, const Namespace& names, const ChunkTable& chunks, MakeWritableFn make_writable);
  SharingFiles(const SharingFiles&) = delete;

  // Notes that `file` wants another factor, `wanted`, for the chunk. Returns the factor that the chunk is to have now:
  // the highest of its files if all of its references are known, and else its present one. Adds what it cost, in files
  // read, to `*cost`.
  Result<uint32_t> Agree(InodeId file, uint32_t wanted, const ChunkRow& chunk, uint64_t references, size_t* cost);
  // All chunks of the file were examined, and some still have another factor.
  void Defer(InodeId file);
  bool IsDeferred(InodeId file) const;
  // The file is done or deleted, or its factor has changed again.
  void Forget(InodeId file);

  static constexpr size_t kUnsharedAtOnce = 4;  // files
  static constexpr Nanos kGatherTime = 3s;      // for the other files of a chunk to get the same factor
  static constexpr Nanos kUnshareTime = 30s;    // then the next file has its turn
  static constexpr Nanos kMaxBackoff = 30s;

 private:
  struct Waiting {
    std::set<ChunkId> chunks;
    Mono deferred_until = Mono::min();
    bool gathered = false;
    unsigned attempts = 0;
  };
  using Sharers = std::map<InodeId, uint32_t>;  // the factor that each file wants
  void Observe(const Batch& batch);
  void Drop(InodeId file, ChunkId chunk);
  // Drops the files that no longer have the chunk. Stops when fewer than `references` are left.
  Status Reread(const ChunkRow& chunk, uint64_t references, Sharers* sharers) const;
  Task<Result<std::vector<ChunkRow>>> SharedWithCopies(InodeId file) const;
  Task<> UnshareQueued();

  Env& env_;
  const Namespace& names_;
  const ChunkTable& chunks_;
  const MakeWritableFn make_writable_;  // without: no file shares a chunk
  std::map<InodeId, Waiting> files_;
  std::map<ChunkId, Sharers> files_of_;
  std::set<std::pair<unsigned, InodeId>> queue_;  // to be unshared, those with the fewest attempts first
  size_t unsharing_ = 0;
};

}  // namespace picket
