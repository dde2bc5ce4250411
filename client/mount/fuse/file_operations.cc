// Opening, reading, writing and closing files.
#include <fcntl.h>
#include <sys/uio.h>

#include <climits>

#include "client/mount/fuse/operations.h"
#include "client/mount/fuse/request.h"
#include "client/mount/fuse/set_group_id.h"

namespace picket::fuse {
namespace {

constexpr int kOpenForExecution = 0x20;  // the kernel's __FMODE_EXEC

mount::OpenFlags OpenFlagsOf(int flags) {
  return {.read = (flags & O_ACCMODE) != O_WRONLY,
          .write = (flags & O_ACCMODE) != O_RDONLY,
          .append = (flags & O_APPEND) != 0,
          .truncate = (flags & O_TRUNC) != 0,
          .exclusive = (flags & O_EXCL) != 0,
          .execute = (flags & kOpenForExecution) != 0};
}

fuse_file_info FileInfoOf(const mount::Opened& opened) {
  fuse_file_info file{};
  file.fh = opened.handle;
  file.keep_cache = opened.keep_cache;
  file.direct_io = opened.direct_io;
  return file;
}

Task<Status> Create(Request* r, fuse_ino_t parent, std::string name, mode_t mode, int flags) {
  r->MarkAsChange();
  const mount::NewNode made{mount::Kind::kFile, mode & ALLPERMS, fuse_req_ctx(r->raw())->umask};
  PICKET_CO_ASSIGN(created, co_await r->mount().Create(r->caller(), parent, std::move(name), made, OpenFlagsOf(flags)));
  const auto param = co_await r->ParamOf(created.entry);
  const fuse_file_info file = FileInfoOf(created.opened);
  if (param && DeliverEntry(r->raw(), created.entry, *param, &file)) co_return Status();
  co_await r->mount().Release(file.fh);
  r->mount().Forget(created.entry.node, 1);
  if (!param) co_return Fail(param.error());
  co_return Status();
}

Task<Status> Open(Request* r, fuse_ino_t node, int flags) {
  if ((flags & O_TRUNC) != 0) r->MarkAsChange();
  if ((flags & O_TRUNC) != 0) PICKET_CO_TRY(co_await ClearSetGroupIdOfOutsider(r, node));
  PICKET_CO_ASSIGN(opened, co_await r->mount().Open(r->caller(), node, OpenFlagsOf(flags)));
  const fuse_file_info file = FileInfoOf(opened);
  if (fuse_reply_open(r->raw(), &file) != 0) co_await r->mount().Release(file.fh);
  co_return Status();
}

Task<Status> Read(Request* r, mount::HandleId handle, uint64_t offset, size_t size) {
  PICKET_CO_ASSIGN(pieces, co_await r->mount().Read(r->caller(), handle, offset, size));
  if (pieces.size() >= IOV_MAX) {  // libfuse adds one for its header
    std::string joined;
    for (const Buffer& piece : pieces) joined += piece.view();
    fuse_reply_buf(r->raw(), joined.data(), joined.size());
    co_return Status();
  }
  std::vector<iovec> parts;
  parts.reserve(pieces.size());
  for (const Buffer& piece : pieces) parts.push_back({piece.data(), piece.size()});
  fuse_reply_iov(r->raw(), parts.data(), static_cast<int>(parts.size()));
  co_return Status();
}

Task<Status> Write(Request* r, fuse_file_info file, uint64_t offset, Buffer bytes, bool unprivileged) {
  r->MarkAsChange();
  const size_t size = bytes.size();
  const bool from_cache = file.writepage != 0;
  const bool appends = !from_cache && (file.flags & O_APPEND) != 0 && r->mount().MayAppendAt(file.fh, offset);
  const mount::WriteFlags flags{.append = appends, .from_cache = from_cache, .unprivileged = unprivileged};
  PICKET_CO_TRY(co_await r->mount().Write(r->caller(), file.fh, offset, std::move(bytes), flags));
  // After a write through its cache the kernel sends FSYNC for O_SYNC, but not after a direct one.
  if (!from_cache && (file.flags & O_DSYNC) != 0) {
    PICKET_CO_TRY(co_await r->mount().Fsync(r->caller(), file.fh, /*data_only=*/(file.flags & O_SYNC) != O_SYNC));
  }
  fuse_reply_write(r->raw(), size);
  co_return Status();
}

Task<Status> Allocate(Request* r, mount::HandleId handle, int mode, uint64_t offset, uint64_t length) {
  r->MarkAsChange();
  if (mode == (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE)) {
    co_return r->Reply(co_await r->mount().PunchHole(r->caller(), handle, offset, length));
  }
  if (mode != 0) {
    co_return mount::Refuse(std::errc::operation_not_supported, "fallocate can only extend a file or punch a hole");
  }
  co_return r->Reply(co_await r->mount().Allocate(r->caller(), handle, offset, length));
}

Task<Status> Flush(Request* r, mount::HandleId handle, uint64_t lock_owner) {
  r->MarkAsChange();
  r->LetExitingJobGo();
  co_return r->Reply(co_await r->mount().Flush(r->caller(), handle, lock_owner));
}

Task<Status> Fsync(Request* r, mount::HandleId handle, bool data_only) {
  r->MarkAsChange();
  co_return r->Reply(co_await r->mount().Fsync(r->caller(), handle, data_only));
}

Task<Status> Release(Request* r, mount::HandleId handle) {
  co_await r->mount().Release(handle);
  co_return r->Reply({});
}

}  // namespace

void AddFileOperations(fuse_lowlevel_ops* table) {
  table->create = [](fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* file) {
    StartOperation(req, "create", Needs::kUser, Create, parent, name, mode, file->flags);
  };
  table->open = [](fuse_req_t req, fuse_ino_t node, fuse_file_info* file) {
    StartOperation(req, "open", Needs::kUser, Open, node, file->flags);
  };
  table->read = [](fuse_req_t req, fuse_ino_t, size_t size, off_t offset, fuse_file_info* file) {
    StartOperation(req, "read", Needs::kHandleOnly, Read, file->fh, offset, size);
  };
  table->write = [](fuse_req_t req, fuse_ino_t, const char*, size_t size, off_t offset, fuse_file_info* file) {
    Device& device = ServicesOf(req).device;
    StartOperation(req, "write", Needs::kHandleOnly, Write, *file, offset, device.TakePayload(size),
                   device.WriteIsUnprivileged());
  };
  table->fallocate = [](fuse_req_t req, fuse_ino_t, int mode, off_t offset, off_t length, fuse_file_info* file) {
    StartOperation(req, "fallocate", Needs::kHandleOnly, Allocate, file->fh, mode, offset, length);
  };
  table->flush = [](fuse_req_t req, fuse_ino_t, fuse_file_info* file) {
    StartOperation(req, "flush", Needs::kHandleOnly, Flush, file->fh, file->lock_owner);
  };
  table->fsync = [](fuse_req_t req, fuse_ino_t, int data_only, fuse_file_info* file) {
    StartOperation(req, "fsync", Needs::kHandleOnly, Fsync, file->fh, data_only != 0);
  };
  table->release = [](fuse_req_t req, fuse_ino_t, fuse_file_info* file) {
    StartOperation(req, "release", Needs::kHandleOnly, Release, file->fh);
  };
}

}  // namespace picket::fuse
