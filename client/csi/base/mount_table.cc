#include "client/csi/base/mount_table.h"

#include <sys/mount.h>

#include <ranges>

#include "common/base/volume_paths.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/mount_info.h"

namespace picket::csi {
namespace {

constexpr int kMaxStackedMounts = 64;

std::string VolumeOfSource(std::string_view source) {
  const std::string top = ":" + VolumePath("");
  const size_t at = source.find(top);
  if (at == std::string_view::npos) return "";
  const std::string_view rest = source.substr(at + top.size());
  const std::string_view name = rest.substr(0, rest.find('/'));
  return source.substr(at + 1) == VolumeDataPath(name) ? std::string(name) : "";
}

MountInfo InfoOf(const posix::MountLine& line) {
  MountInfo mount{.path = line.path, .device = line.device, .volume = ""};
  const std::string options = line.options + ',';
  mount.read_only = options.starts_with("ro,");
  if (options.contains(",nosuid,")) mount.flags |= MS_NOSUID;
  if (options.contains(",nodev,")) mount.flags |= MS_NODEV;
  if (options.contains(",noexec,")) mount.flags |= MS_NOEXEC;
  if (line.type == "fuse.picket") mount.volume = VolumeOfSource(line.source);
  return mount;
}

}  // namespace

Result<std::vector<MountInfo>> ReadMountTable() {
  PICKET_ASSIGN(lines, posix::ReadMountInfo());
  std::vector<MountInfo> mounts;
  mounts.reserve(lines.size());
  for (const posix::MountLine& line : lines) mounts.push_back(InfoOf(line));
  return mounts;
}

Result<std::optional<MountInfo>> MountAt(const std::string& path) {
  PICKET_ASSIGN(mounts, ReadMountTable());
  for (MountInfo& mount : std::views::reverse(mounts)) {
    if (mount.path == path) return std::move(mount);
  }
  return std::nullopt;
}

Status DetachMounts(const std::string& path) {
  for (int stacked = 0; stacked < kMaxStackedMounts; ++stacked) {
    PICKET_ASSIGN(mount, MountAt(path));
    if (!mount) return {};
    // EINVAL: its own process has unmounted it meanwhile.
    if (::umount2(path.c_str(), UMOUNT_NOFOLLOW | MNT_DETACH) != 0 && errno != EINVAL) {
      return Fail(posix::ErrnoError(errno, "unmount", path));
    }
  }
  return Fail(Code::kConflict, path + " is still a mount point");
}

}  // namespace picket::csi
