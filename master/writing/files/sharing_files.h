// The files whose new replication factor waits for chunks that they share with copies.
//
// A shared chunk's factor changes in place once all of its files are known here (I243). Otherwise the file gets chunks
// of its own, in the background and with backoff, so that it delays no other file. All of this is soft state, bounded
// by the rows of GoalChanges and rebuilt from them. Runs on the master's executor.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "common/env/sync.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"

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
  // The file is done or deleted, or its factor has changed again. Returns what that cost, as Agree counts it.
  size_t Forget(InodeId file);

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
  // The known files of one chunk, and the factor that each wants.
  class Sharers {
   public:
    void Set(InodeId file, uint32_t wanted);
    void Erase(InodeId file);
    size_t size() const { return wanted_.size(); }
    uint32_t highest() const { return files_wanting_.rbegin()->first; }
    // The first file with a higher ID; 0 if there is none.
    InodeId After(InodeId file) const;

   private:
    std::map<InodeId, uint32_t> wanted_;
    std::map<uint32_t, size_t> files_wanting_;
  };
  void Observe(const Batch& batch);
  void Drop(InodeId file, ChunkId chunk);
  // Each file is noted again in its next round.
  void DropAll();
  // Ends the deferral of the chunk's next few files. Returns the last of them if more may follow, and else 0.
  InodeId ResumeSome(ChunkId chunk, InodeId after);
  Task<> ResumeRest(ChunkId chunk, InodeId after);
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
  FifoLock resuming_{env_};  // one chunk at a time
};

}  // namespace picket
