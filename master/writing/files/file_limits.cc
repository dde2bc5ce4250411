#include "master/writing/files/file_limits.h"

#include <fmt/format.h>

#include "common/base/chunk_size.h"
#include "master/writing/files/trash.h"

namespace picket {

Status CheckMode(uint32_t mode) {
  if (mode <= kMaxMode) return {};
  return Fail(Code::kInvalidArgument, fmt::format("the mode {:o} is not made of permission bits", mode));
}

Status CheckOwner(std::string_view what, std::string_view name) {
  if (name.size() <= kMaxNameBytes) return {};
  return Fail(Code::kInvalidArgument,
              fmt::format("the {} has {} bytes; the limit is {}", what, name.size(), kMaxNameBytes));
}

Status CheckOwnership(const Namespace::Ownership& as) {
  PICKET_TRY(CheckMode(as.mode));
  PICKET_TRY(CheckOwner("owner", as.owner));
  return CheckOwner("group", as.group);
}

Status CheckLayout(uint32_t replication, uint64_t chunk_size) {
  if (replication == 0 || replication > kMaxReplication) {
    return Fail(Code::kInvalidArgument,
                fmt::format("the replication {} is not between 1 and {}", replication, kMaxReplication));
  }
  if (ValidChunkSize(chunk_size)) return {};
  return Fail(Code::kInvalidArgument, fmt::format("the chunk size {} is not a whole number of MiB from {} to {}",
                                                  chunk_size, kMinChunkSize, kMaxChunkSize));
}

Status CheckWishes(uint32_t replication, uint64_t chunk_size) {
  return CheckLayout(replication != 0 ? replication : 1, chunk_size != 0 ? chunk_size : kMinChunkSize);
}

Status CheckOutsideTrash(const Path& path) {
  if (!Trash::Contains(path)) return {};
  // For whoever still holds it by its inode, as a mount does, it has been deleted.
  if (path.is_anchored()) return Fail(Code::kNotFound, fmt::format("{} has been moved to the trash", path.Quoted()));
  return Fail(Error(Code::kInvalidArgument, fmt::format("{} is in the trash, where nothing can be created or written",
                                                        path.Quoted()))
                  .WithNextStep("choose a path outside /.Trash"));
}

}  // namespace picket
