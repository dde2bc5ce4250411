// stat, chmod, chown, truncate, utimens, access and statfs.
#include <sys/statvfs.h>

#include <algorithm>

#include "client/mount/fuse/operations.h"
#include "client/mount/fuse/request.h"
#include "client/mount/fuse/set_group_id.h"

namespace picket::fuse {
namespace {

constexpr uint64_t kStatfsBlockBytes = 4096;

// Like local file systems, it clamps a time that it cannot store: here to the years 1677 to 2262.
int64_t NanosOf(const timespec& time) {
  constexpr int64_t kSecond = 1'000'000'000;
  constexpr int64_t kMaxSeconds = INT64_MAX / kSecond - 1;
  return std::clamp<int64_t>(time.tv_sec, -kMaxSeconds, kMaxSeconds) * kSecond + time.tv_nsec;
}

Task<Status> GetAttributes(Request* r, fuse_ino_t node) {
  co_return co_await r->ReplyAttributes(co_await r->mount().GetAttributes(r->caller(), node));
}

Task<Status> SetAttributes(Request* r, fuse_ino_t node, struct stat wanted, int fields, mount::HandleId handle) {
  r->MarkAsChange();
  const auto has = [fields](int field) { return (fields & field) != 0; };
  mount::AttributeChange change{
      .atime_now = has(FUSE_SET_ATTR_ATIME_NOW), .mtime_now = has(FUSE_SET_ATTR_MTIME_NOW), .handle = handle};
  if (has(FUSE_SET_ATTR_MODE)) change.mode = wanted.st_mode & ALLPERMS;
  if (has(FUSE_SET_ATTR_SIZE)) change.size = wanted.st_size;
  if (has(FUSE_SET_ATTR_ATIME) && !change.atime_now) change.atime_ns = NanosOf(wanted.st_atim);
  if (has(FUSE_SET_ATTR_MTIME) && !change.mtime_now) change.mtime_ns = NanosOf(wanted.st_mtim);
  if (has(FUSE_SET_ATTR_UID)) {
    PICKET_CO_ASSIGN(owner, co_await r->services().users.NameOf(wanted.st_uid));
    change.owner = owner;
  }
  if (has(FUSE_SET_ATTR_GID)) {
    PICKET_CO_ASSIGN(group, co_await r->services().groups.NameOf(wanted.st_gid));
    change.group = group;
  }
  PICKET_CO_TRY(co_await AddLossOfSetGroupId(r, node, &change));
  co_return co_await r->ReplyAttributes(co_await r->mount().SetAttributes(r->caller(), node, std::move(change)));
}

Task<Status> Access(Request* r, fuse_ino_t node, int rights) {
  co_return r->Reply(co_await r->mount().Access(r->caller(), node, rights & (R_OK | W_OK | X_OK)));
}

Task<Status> StatFileSystem(Request* r) {
  PICKET_CO_ASSIGN(space, co_await r->mount().StatFileSystem(r->caller()));
  struct statvfs status = {};
  status.f_bsize = status.f_frsize = kStatfsBlockBytes;
  status.f_blocks = space.total_bytes / kStatfsBlockBytes;
  status.f_bfree = status.f_bavail = space.free_bytes / kStatfsBlockBytes;
  status.f_files = space.total_names;
  status.f_ffree = space.free_names;
  status.f_namemax = space.max_name_bytes;
  fuse_reply_statfs(r->raw(), &status);
  co_return Status();
}

}  // namespace

void AddAttributeOperations(fuse_lowlevel_ops* table) {
  table->getattr = [](fuse_req_t req, fuse_ino_t node, fuse_file_info*) {
    StartOperation(req, "getattr", Needs::kUser, GetAttributes, node);
  };
  table->setattr = [](fuse_req_t req, fuse_ino_t node, struct stat* wanted, int fields, fuse_file_info* file) {
    StartOperation(req, "setattr", Needs::kUser, SetAttributes, node, *wanted, fields, file != nullptr ? file->fh : 0);
  };
  table->access = [](fuse_req_t req, fuse_ino_t node, int rights) {
    StartOperation(req, "access", Needs::kUser, Access, node, rights);
  };
  table->statfs = [](fuse_req_t req, fuse_ino_t) { StartOperation(req, "statfs", Needs::kUser, StatFileSystem); };
}

}  // namespace picket::fuse
