#include "client/mount/fuse/own_files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/close_range.h>
#include <linux/openat2.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <optional>

#include "common/env/posix/fd.h"

namespace picket::fuse {
namespace {

using Visited = mount::KernelCache::Visited;

struct OwnVisit {
  const MountPlace* mount;
  const std::string* path;
  uint64_t inode;
  std::atomic<uint32_t>* visitor;
  Visited outcome = Visited::kRefused;
};

// Sends no request.
std::optional<struct statx> CachedStatusOf(const posix::UniqueFd& file) {
  struct statx status = {};
  if (!file || ::statx(file.get(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &status) != 0) return {};
  return status;
}

Visited WalkOwnPath(const OwnVisit& visit) {
  const posix::UniqueFd root(::open(visit.mount->path.c_str(), O_PATH | O_DIRECTORY | O_NOFOLLOW));
  const auto mounted = CachedStatusOf(root);
  if (!mounted || fmt::format("{}:{}", mounted->stx_dev_major, mounted->stx_dev_minor) != visit.mount->device) {
    return Visited::kRefused;
  }
  const open_how how{.flags = O_PATH, .mode = 0, .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
  const posix::UniqueFd file(
      static_cast<int>(::syscall(SYS_openat2, root.get(), visit.path->c_str(), &how, sizeof how)));
  if (!file) {
    // ESTALE: the old parent is locked (d_splice_alias). The others: the kernel has cached what had a name before.
    const bool may_pass = errno == ESTALE || errno == ELOOP || errno == ENOENT || errno == ENOTDIR;
    return may_pass ? Visited::kBusy : Visited::kRefused;
  }
  const auto found = CachedStatusOf(file);
  return found && found->stx_ino == visit.inode ? Visited::kReached : Visited::kBusy;
}

// Not even SIGKILL ends the wait for a request that the loop has read. Only the closing of /dev/fuse does, so this
// thread must not share the descriptors of the others.
void* RunOwnVisit(void* argument) {
  auto& visit = *static_cast<OwnVisit*>(argument);
  if (::syscall(SYS_close_range, STDERR_FILENO + 1, ~0U, CLOSE_RANGE_UNSHARE) != 0) return nullptr;
  *visit.visitor = static_cast<uint32_t>(::gettid());
  visit.outcome = WalkOwnPath(visit);
  *visit.visitor = 0;
  return nullptr;
}

}  // namespace

Visited VisitOwnFile(const MountPlace& mount, const std::string& path, uint64_t inode, std::atomic<uint32_t>* visitor) {
  OwnVisit visit{.mount = &mount, .path = &path, .inode = inode, .visitor = visitor};
  pthread_t thread{};
  if (::pthread_create(&thread, nullptr, RunOwnVisit, &visit) != 0) return Visited::kBusy;
  ::pthread_join(thread, nullptr);
  return visit.outcome;
}

}  // namespace picket::fuse
