#include "client/csi/base/mount_table.h"

#include <sys/mount.h>

#include <charconv>
#include <fstream>
#include <ranges>
#include <sstream>

#include "common/base/volume_paths.h"
#include "common/env/posix/fd.h"

namespace picket::csi {
namespace {

constexpr const char* kMountInfoPath = "/proc/self/mountinfo";
constexpr int kMaxStackedMounts = 64;

// The kernel writes white space and backslashes as three octal digits.
std::string Unescaped(std::string_view text) {
  std::string plain;
  for (size_t at = 0; at < text.size(); ++at) {
    unsigned char c = text[at];
    if (c == '\\' && at + 3 < text.size()) {
      std::from_chars(&text[at + 1], &text[at + 1] + 3, c, 8);
      at += 3;
    }
    plain += static_cast<char>(c);
  }
  return plain;
}

std::string VolumeOfSource(std::string_view source) {
  const std::string top = ":" + VolumePath("");
  const size_t at = source.find(top);
  if (at == std::string_view::npos) return "";
  const std::string_view rest = source.substr(at + top.size());
  const std::string_view name = rest.substr(0, rest.find('/'));
  return source.substr(at + 1) == VolumeDataPath(name) ? std::string(name) : "";
}

// See proc_pid_mountinfo(5).
MountInfo ParseMountInfo(const std::string& line) {
  std::istringstream fields(line);
  MountInfo mount;
  std::string skipped;
  std::string options;
  fields >> skipped >> skipped >> mount.device >> skipped >> mount.path >> options;
  mount.path = Unescaped(mount.path);
  options += ',';
  mount.read_only = options.starts_with("ro,");
  if (options.contains(",nosuid,")) mount.flags |= MS_NOSUID;
  if (options.contains(",nodev,")) mount.flags |= MS_NODEV;
  if (options.contains(",noexec,")) mount.flags |= MS_NOEXEC;
  while (fields >> skipped && skipped != "-") continue;
  std::string type;
  std::string source;
  fields >> type >> source;
  if (type == "fuse.picket") mount.volume = VolumeOfSource(source);
  return mount;
}

}  // namespace

Result<std::vector<MountInfo>> ReadMountTable() {
  std::ifstream file(kMountInfoPath);
  std::vector<MountInfo> mounts;
  for (std::string line; std::getline(file, line);) mounts.push_back(ParseMountInfo(line));
  if (!file.eof()) return Fail(Code::kUnavailable, posix::ErrnoError(errno, "read", kMountInfoPath).message);
  return mounts;
}

Result<std::optional<MountInfo>> MountAt(const std::string& path) {
  auto mounts = ReadMountTable();
  if (!mounts) return Fail(mounts.error());
  for (MountInfo& mount : std::views::reverse(*mounts)) {
    if (mount.path == path) return std::move(mount);
  }
  return std::nullopt;
}

Status DetachMounts(const std::string& path) {
  for (int stacked = 0; stacked < kMaxStackedMounts; ++stacked) {
    const auto mount = MountAt(path);
    if (!mount) return Fail(mount.error());
    if (!*mount) return {};
    // EINVAL: its own process has unmounted it meanwhile.
    if (::umount2(path.c_str(), UMOUNT_NOFOLLOW | MNT_DETACH) != 0 && errno != EINVAL) {
      return Fail(posix::ErrnoError(errno, "unmount", path));
    }
  }
  return Fail(Code::kConflict, path + " is still a mount point");
}

}  // namespace picket::csi
