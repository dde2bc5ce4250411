#include "client/mount/fuse/set_group_id.h"

#include <algorithm>
#include <string>
#include <vector>

#include "client/mount/fuse/process_status.h"

namespace picket::fuse {
namespace {

constexpr uint32_t kSetUserIdBit = S_ISUID;
constexpr uint32_t kSetGroupIdBit = S_ISGID;

bool IsUnprivilegedInVolume(const Request& r) {
  return r.services().identity == Identity::kNumbers && fuse_req_ctx(r.raw())->uid != 0;
}

bool LosesSetGroupId(const Request& r, const mount::Attributes& file) {
  if ((file.mode & kSetGroupIdBit) == 0) return false;
  ProcessStatus caller = ReadProcessStatus(r.caller().pid);
  // The groups of a hidden caller are unknown. It may well be in the group, as a pod is in its fsGroup, so a directory
  // keeps the bit. A file loses it, because there it would give an outsider the group's rights.
  if (caller.process == 0 && file.kind == mount::Kind::kDirectory) return false;
  std::vector<uint32_t>& groups = caller.groups;
  groups.push_back(fuse_req_ctx(r.raw())->gid);
  return std::ranges::none_of(groups, [&file](uint32_t id) { return std::to_string(id) == file.group; });
}

// An empty SETATTR announces a write, but anybody can also cause one by chown(2) with two IDs of -1. So it clears the
// bit only if the caller may write the file.
bool OutsiderMayWrite(const Request& r, fuse_ino_t node, const mount::Attributes& file) {
  if (file.owner == std::to_string(fuse_req_ctx(r.raw())->uid) || (file.mode & S_IWOTH) != 0) return true;
  return (file.mode & S_IWGRP) != 0 && !r.mount().LacksAcl(node);
}

}  // namespace

Task<Status> ClearSetGroupIdOfOutsider(Request* r, fuse_ino_t node) {
  if (!IsUnprivilegedInVolume(*r)) co_return Status();
  PICKET_CO_ASSIGN(file, co_await r->mount().GetAttributes(r->caller(), node));
  if (!LosesSetGroupId(*r, file)) co_return Status();
  const mount::AttributeChange change{.mode = file.mode & ~kSetGroupIdBit};
  PICKET_CO_TRY(co_await r->mount().SetAttributes(r->caller(), node, change));
  co_return Status();
}

Task<Status> AddLossOfSetGroupId(Request* r, fuse_ino_t node, mount::AttributeChange* change) {
  const bool sets_time = change->atime_ns || change->mtime_ns || change->atime_now || change->mtime_now;
  const bool always_clears = change->size || change->owner || change->group;
  const bool keeps_bit = (change->mode.value_or(kSetGroupIdBit) & kSetGroupIdBit) != 0;
  if (!IsUnprivilegedInVolume(*r) || !keeps_bit || (sets_time && !always_clears)) co_return Status();
  PICKET_CO_ASSIGN(file, co_await r->mount().GetAttributes(r->caller(), node));
  const uint32_t mode = change->mode.value_or(file.mode);
  // The kernel has already handled the bit for a chmod(2). The SETATTR before a write differs from one: it only removes
  // the set-user-ID bit, or changes nothing.
  const bool before_write =
      change->mode ? mode != file.mode && (mode | kSetUserIdBit) == file.mode : OutsiderMayWrite(*r, node, file);
  if (file.kind != mount::Kind::kDirectory && (always_clears || before_write) && LosesSetGroupId(*r, file)) {
    change->mode = mode & ~kSetGroupIdBit;
  }
  co_return Status();
}

}  // namespace picket::fuse
