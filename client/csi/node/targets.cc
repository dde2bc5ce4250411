#include "client/csi/node/targets.h"

#include <fmt/format.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include <filesystem>

#include "common/env/posix/fd.h"

namespace picket::csi::targets {
namespace {

Status BindDirectory(const std::string& from, const std::string& to) {
  if (::mkdir(to.c_str(), 0750) != 0 && errno != EEXIST) return Fail(posix::ErrnoError(errno, "create", to));
  struct stat status = {};
  if (::lstat(to.c_str(), &status) != 0 || !S_ISDIR(status.st_mode)) {
    return Fail(Code::kNotDirectory, to + " is not a directory");
  }
  if (::mount(from.c_str(), to.c_str(), nullptr, MS_BIND, nullptr) == 0) return {};
  return Fail(posix::ErrnoError(errno, "bind the volume to", to));
}

// A remount would be a second step, and does not propagate to the kubelet's mount namespace. A bind mount of one that
// is read-only has neither fault.
Status BindReadOnly(const MountInfo& staged, const std::string& target) {
  const std::string view = staged.path + ".ro";
  Status bound = BindDirectory(staged.path, view);
  if (bound && ::mount(nullptr, view.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY | staged.flags, nullptr) != 0) {
    bound = Fail(posix::ErrnoError(errno, "make a read-only mount at", view));
  }
  if (bound) bound = BindDirectory(view, target);
  if (DetachMounts(view)) ::rmdir(view.c_str());  // or else with the staged mount
  return bound;
}

}  // namespace

Outcome<> Bind(const MountInfo& staged, const std::string& target, bool read_only) {
  PICKET_TRY(read_only ? BindReadOnly(staged, target) : BindDirectory(staged.path, target));
  PICKET_ASSIGN(bound, MountAt(target));
  if (bound && bound->device == staged.device) return {};
  PICKET_TRY(DetachMounts(target));
  return Refuse(grpc::UNAVAILABLE, fmt::format("the mount of {} has ended meanwhile", staged.volume));
}

Outcome<> Remove(const std::string& target, const std::string& volume) {
  PICKET_ASSIGN(mount, MountAt(target));
  if (mount && !mount->volume.empty() && mount->volume != volume) {
    return Refuse(grpc::FAILED_PRECONDITION, fmt::format("{} holds another volume, {}", target, mount->volume));
  }
  PICKET_TRY(DetachMounts(target));
  if (::rmdir(target.c_str()) == 0 || errno == ENOENT) return {};
  if (errno != ENOTEMPTY) return Refuse(posix::ErrnoError(errno, "remove", target));
  return Refuse(grpc::FAILED_PRECONDITION,
                target + " is unmounted, but holds files that are not in the volume; move them away on the node");
}

// The staged mount may also be visible under other paths, but has the same name there.
Outcome<> CheckUnused(const MountInfo& staged) {
  PICKET_ASSIGN(mounts, ReadMountTable());
  const std::filesystem::path name = std::filesystem::path(staged.path).filename();
  for (const MountInfo& mount : mounts) {
    if (mount.device != staged.device || std::filesystem::path(mount.path).stem() == name) continue;
    return Refuse(grpc::FAILED_PRECONDITION, fmt::format("the volume {} is for one pod at a time, and is in use at {}",
                                                         staged.volume, mount.path));
  }
  return {};
}

// The group changes last, because a repeated call takes it as the sign that all is done. The sticky bit would keep the
// group's members from replacing each other's files.
Outcome<> GiveToGroup(const std::string& top, uint32_t group) {
  struct stat status = {};
  if (::stat(top.c_str(), &status) == 0 && status.st_gid == group) return {};
  const mode_t mode = (status.st_mode & ACCESSPERMS) | S_IRWXG | S_ISGID;
  if (S_ISDIR(status.st_mode) && ::chmod(top.c_str(), mode) == 0 && ::chown(top.c_str(), -1, group) == 0) return {};
  return Refuse(grpc::UNAVAILABLE, posix::ErrnoError(errno, "change the group of", top).message);
}

}  // namespace picket::csi::targets
