// The locks of fcntl(2) and flock(2).
#include <fcntl.h>
#include <sys/file.h>

#include "client/mount/fuse/operations.h"
#include "client/mount/fuse/request.h"

namespace picket::fuse {
namespace {

using LockType = mount::FileLock::Type;

// libfuse has made the range absolute and its length positive, or 0 for "to the end".
mount::FileLock FileLockOf(const struct flock& lock, uint64_t owner) {
  mount::FileLock to{
      .owner = owner, .first = static_cast<uint64_t>(lock.l_start), .pid = static_cast<uint32_t>(lock.l_pid)};
  if (lock.l_type != F_UNLCK) to.type = lock.l_type == F_RDLCK ? LockType::kShared : LockType::kExclusive;
  if (lock.l_len != 0) to.last = to.first + static_cast<uint64_t>(lock.l_len) - 1;
  return to;
}

Task<Status> GetLock(Request* r, mount::HandleId handle, mount::FileLock wanted) {
  PICKET_CO_ASSIGN(held, co_await r->mount().GetLock(r->caller(), handle, wanted));
  struct flock lock = {};
  lock.l_type = F_UNLCK;
  if (held.type != LockType::kUnlock) {
    lock.l_type = held.type == LockType::kShared ? F_RDLCK : F_WRLCK;
    lock.l_start = static_cast<off_t>(held.first);
    lock.l_len = held.last >= mount::FileLock::kToEnd ? 0 : static_cast<off_t>(held.last - held.first + 1);
    lock.l_pid = static_cast<pid_t>(held.pid);
  }
  fuse_reply_lock(r->raw(), &lock);
  co_return Status();
}

Task<Status> SetLock(Request* r, mount::HandleId handle, mount::FileLock lock, bool wait) {
  if (lock.type == LockType::kUnlock) r->MarkAsChange();
  if (wait) r->HeedAllSignals();
  co_return r->Reply(co_await r->mount().SetLock(r->caller(), handle, lock, wait));
}

Task<Status> Flock(Request* r, mount::HandleId handle, uint64_t owner, int operation) {
  mount::FileLock lock{.owner = owner, .pid = static_cast<uint32_t>(fuse_req_ctx(r->raw())->pid)};
  if ((operation & LOCK_UN) == 0) lock.type = (operation & LOCK_SH) != 0 ? LockType::kShared : LockType::kExclusive;
  const bool wait = (operation & (LOCK_NB | LOCK_UN)) == 0;
  if (lock.type == LockType::kUnlock) r->MarkAsChange();
  if (wait) r->HeedAllSignals();
  co_return r->Reply(co_await r->mount().Flock(r->caller(), handle, lock, wait));
}

}  // namespace

void AddLockOperations(fuse_lowlevel_ops* table) {
  table->getlk = [](fuse_req_t req, fuse_ino_t, fuse_file_info* file, struct flock* lock) {
    StartOperation(req, "getlk", Needs::kHandleOnly, GetLock, file->fh, FileLockOf(*lock, file->lock_owner));
  };
  table->setlk = [](fuse_req_t req, fuse_ino_t, fuse_file_info* file, struct flock* lock, int wait) {
    StartOperation(req, "setlk", Needs::kHandleOnly, SetLock, file->fh, FileLockOf(*lock, file->lock_owner), wait != 0);
  };
  table->flock = [](fuse_req_t req, fuse_ino_t, fuse_file_info* file, int operation) {
    StartOperation(req, "flock", Needs::kHandleOnly, Flock, file->fh, file->lock_owner, operation);
  };
}

}  // namespace picket::fuse
