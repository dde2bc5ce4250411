#include "client/mount/fuse/program/bare_directory.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <thread>

namespace picket::fuse {
namespace {

constexpr Nanos kClaimPoll = 50ms;

// Whether a job has taken the mode away. Another job that waits for the directory adds the owner's right to read.
bool IsSealed(int directory) {
  struct stat status = {};
  return ::fstat(directory, &status) == 0 && status.st_uid == ::geteuid() && (status.st_mode & 0377) == 0;
}

// A directory cannot be opened for writing, and so takes only read locks. The claim succeeds if this read lock is the
// only one. flock(2) is not used, because a script may use it there. Without support for locks, every claim succeeds.
bool TryClaim(int directory) {
  struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
  struct flock other = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
  if (::fcntl(directory, F_OFD_SETLK, &lock) != 0 || ::fcntl(directory, F_OFD_GETLK, &other) != 0) return true;
  if (other.l_type == F_UNLCK) return true;
  lock.l_type = F_UNLCK;
  ::fcntl(directory, F_OFD_SETLK, &lock);
  return false;
}

}  // namespace

Error InUseByAnotherJob() {
  return Error(Code::kAlreadyExists,
               "is in use by another job of picket lock --mount or picket volume run, which is running or paused")
      .WithDetail(ErrorDetail::kMountPointBusy)
      .WithNextStep("use another directory, or try again when that job has ended");
}

Result<posix::UniqueFd> ClaimBareDirectory(const std::string& path, Nanos patience) {
  // By descriptor, because another run may cover the path at any time.
  const posix::UniqueFd place(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!place) return posix::UniqueFd();
  const std::string name = "/proc/self/fd/" + std::to_string(place.get());
  const bool is_root = ::geteuid() == 0;
  if (!is_root && IsSealed(place.get())) ::chmod(name.c_str(), S_IRUSR);
  posix::UniqueFd directory(::open(name.c_str(), O_RDONLY | O_CLOEXEC));
  if (!directory || is_root) return directory;
  for (Nanos waited{}; !TryClaim(directory.get()); waited += kClaimPoll) {
    if (waited >= patience) return Fail(InUseByAnotherJob());
    std::this_thread::sleep_for(kClaimPoll);
  }
  if (IsSealed(directory.get())) ::fchmod(directory.get(), S_IRWXU);
  return directory;
}

}  // namespace picket::fuse
