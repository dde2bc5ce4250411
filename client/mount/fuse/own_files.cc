#include "client/mount/fuse/own_files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/close_range.h>
#include <linux/openat2.h>
#include <pthread.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <optional>

#include "common/env/posix/fd.h"

namespace picket::fuse {
namespace {

using Visited = mount::KernelCache::Visited;

// Sends no request.
std::optional<struct statx> CachedStatusOf(const posix::UniqueFd& file) {
  struct statx status = {};
  if (!file || ::statx(file.get(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &status) != 0) return {};
  return status;
}

// Closed if the place does not lead to the mount.
posix::UniqueFd OpenOwnRoot(const MountPlace& mount) {
  posix::UniqueFd root(::open(mount.path.c_str(), O_PATH | O_DIRECTORY | O_NOFOLLOW));
  const auto found = CachedStatusOf(root);
  if (!found || fmt::format("{}:{}", found->stx_dev_major, found->stx_dev_minor) != mount.device) return {};
  return root;
}

Visited WalkOwnPath(const MountPlace& mount, const std::string& path, uint64_t inode) {
  const posix::UniqueFd root = OpenOwnRoot(mount);
  if (!root) return Visited::kRefused;
  const open_how how{.flags = O_PATH, .mode = 0, .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
  const posix::UniqueFd file(static_cast<int>(::syscall(SYS_openat2, root.get(), path.c_str(), &how, sizeof how)));
  if (!file) {
    // ESTALE: the old parent is locked (d_splice_alias). The others: the kernel has cached what had a name before.
    const bool may_pass = errno == ESTALE || errno == ELOOP || errno == ENOENT || errno == ENOTDIR;
    return may_pass ? Visited::kBusy : Visited::kRefused;
  }
  const auto found = CachedStatusOf(file);
  return found && found->stx_ino == inode ? Visited::kReached : Visited::kBusy;
}

// Runs `call` on a new thread, unless the kernel is too old to give that its own descriptors. False: there is no thread
// to be had now.
//
// A thread that waits for a request which the loop has read cannot be killed. Only closing /dev/fuse wakes it. If it
// shared that descriptor, a killed mount would hang for ever.
bool RunWithoutDevice(Fn call) {
  const auto run = [](void* argument) -> void* {
    if (::syscall(SYS_close_range, STDERR_FILENO + 1, ~0U, CLOSE_RANGE_UNSHARE) == 0) (*static_cast<Fn*>(argument))();
    return nullptr;
  };
  pthread_t thread{};
  if (::pthread_create(&thread, nullptr, run, &call) != 0) return false;
  ::pthread_join(thread, nullptr);
  return true;
}

}  // namespace

Visited VisitOwnFile(const MountPlace& mount, const std::string& path, uint64_t inode, std::atomic<uint32_t>* visitor) {
  Visited outcome = Visited::kRefused;
  const bool ran = RunWithoutDevice([&] {
    *visitor = static_cast<uint32_t>(::gettid());
    outcome = WalkOwnPath(mount, path, inode);
    *visitor = 0;
  });
  return ran ? outcome : Visited::kBusy;
}

// Every reconfiguration shrinks the file system's dentry cache (reconfigure_super in fs/super.c). This one changes no
// option.
bool DropUnusedNames(const MountPlace& mount) {
  bool dropped = false;
  const bool ran = RunWithoutDevice([&] {
    posix::UniqueFd root = OpenOwnRoot(mount);
    if (!root) return;
    const posix::UniqueFd context(::fspick(root.get(), "", FSPICK_EMPTY_PATH));
    root = {};  // or umount(2) would fail
    dropped = context && ::fsconfig(context.get(), FSCONFIG_CMD_RECONFIGURE, nullptr, nullptr, 0) == 0;
  });
  return dropped || !ran;
}

}  // namespace picket::fuse
