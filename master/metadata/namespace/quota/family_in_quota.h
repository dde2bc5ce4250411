// Tells whether a file's name or chunk already counts towards a quota through another member of its family
// (restored_copies.h), by the rules of restored_usage.h. The answers hold only until the metadata next change.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "master/metadata/store/meta_store.h"

namespace picket {

class Namespace;

class FamilyInQuota {
 public:
  using IsLeftOut = std::function<Result<bool>(InodeId)>;

  // The family of `id`, without that inode.
  static Result<FamilyInQuota> Beside(const Namespace& names, InodeId id, InodeId quota);
  // For a copy of what the snapshot of revision `as_of` shows of `source`.
  static Result<FamilyInQuota> ForRestore(const Namespace& names, InodeId source, uint64_t as_of, InodeId quota,
                                          const IsLeftOut& is_left_out);

  bool any_shown() const { return shown_; }
  bool has_live_member() const { return !live_.empty(); }
  // Whether the usage includes the name, although no live member has it there.
  bool KeepsName() const { return shown_ && live_.empty(); }
  // The same for a chunk that a snapshot shows.
  Result<bool> KeepsShownChunk(uint64_t index, ChunkId chunk) const;
  // The same for any chunk of the file. It may be true of one that only a member elsewhere shares.
  Result<bool> MayKeepChunk(uint64_t index, ChunkId chunk) const;

 private:
  explicit FamilyInQuota(const Namespace& names) : names_(&names) {}
  Status AddIfLive(InodeId member, InodeId quota);

  const Namespace* names_;
  bool shown_ = false;
  std::vector<InodeId> live_;
};

}  // namespace picket
