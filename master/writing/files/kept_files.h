// Files that a mount has unlinked while they were open. Each stays, without a name, until its attachment releases it or
// ends (I328). PurgeQueue::Keep begins that. Runs on the master's executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/meta_store.h"
#include "master/writing/files/purge_queue.h"

namespace picket {

class KeptFiles {
 public:
  KeptFiles(MetaStore& store, Namespace& names, PurgeQueue& purge) : store_(store), names_(names), purge_(purge) {}

  // Ends the files' sessions and hands the files to the purge queue. IDs that are not kept for the attachment are
  // ignored. Returns how many were released.
  Result<size_t> Release(Batch* batch, uint64_t attachment, std::span<const uint64_t> files) const;
  // The same for up to kMaxPerBatch of the attachment's files. Returns 0 if none is left.
  // `after` is a cursor, without which the scan steps over all rows that were removed before.
  Result<size_t> ReleaseSome(Batch* batch, uint64_t attachment, InodeId* after = nullptr) const;
  // Counts up to kMaxCounted files from the cursor on.
  Result<uint64_t> Count(uint64_t attachment, InodeId* after = nullptr) const;

  static constexpr size_t kMaxPerBatch = 256;
  static constexpr size_t kMaxCounted = 1024;

 private:
  Result<std::vector<uint64_t>> NextPage(uint64_t attachment, size_t limit, InodeId* after) const;

  MetaStore& store_;
  Namespace& names_;
  PurgeQueue& purge_;
};

}  // namespace picket
