#include "client/cli/cluster/disks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <mntent.h>
#include <sys/statvfs.h>

#include <filesystem>
#include <map>
#include <set>

#include "client/cli/output/text.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/text_input.h"
#include "common/env/posix/disk/storage.h"
#include "common/obs/toml.h"

namespace picket::cli::setup {
namespace {

constexpr uint64_t kMinFreeBytes = 256 << 20;   // the master's default disk_reserve
constexpr uint64_t kLowFreeBytes = 2ULL << 30;  // etcd's quota, and twice a chunkserver's default reserve

std::set<std::string> MountPointsIn(const std::string& table) {
  std::set<std::string> points;
  FILE* const file = setmntent(table.c_str(), "re");
  if (file == nullptr) return points;
  while (const mntent* const entry = getmntent(file)) {
    const std::string point = entry->mnt_dir;
    points.insert(point.substr(0, point.find_last_not_of('/') + 1));
  }
  endmntent(file);
  points.erase("");
  return points;
}

void CheckFileSystem(Machine& machine, const std::string& directory, bool is_new) {
  const auto mounted = MountPointsIn("/proc/self/mounts");
  for (const std::string& point : MountPointsIn(machine.host.Path("/etc/fstab"))) {
    std::error_code error;
    if (!IsWithin(directory, point) || mounted.contains(std::filesystem::canonical(point, error))) continue;
    return machine.plan.Refuse(kExitUnavailable, point, "is in /etc/fstab, but is not mounted; mount it");
  }
  std::filesystem::path existing = directory;
  while (!PathExists(existing) && existing.has_relative_path()) existing = existing.parent_path();
  struct statvfs disk{};
  if (!is_new || statvfs(existing.c_str(), &disk) != 0) return;
  const uint64_t free_bytes = uint64_t{disk.f_bavail} * disk.f_frsize;
  const std::string low = fmt::format("has only {} free; make room, or use a larger disk ({} is the minimum)",
                                      HumanBytes(free_bytes), HumanBytes(kMinFreeBytes));
  if ((disk.f_flag & ST_RDONLY) != 0) {
    machine.plan.Refuse(kExitFailure, existing, "is on a read-only file system; mount it for writing");
  } else if (free_bytes < kMinFreeBytes) {
    machine.plan.Refuse(kExitFailure, existing, low);
  } else if (free_bytes < kLowFreeBytes) {
    machine.plan.Warn(existing, low);
  }
}

void CheckUnitCanUse(Machine& machine, const std::string& disk) {
  std::error_code error;
  const std::string real = std::filesystem::canonical(disk, error);
  for (const char* hidden : {"/home", "/root", "/run/user", "/tmp", "/var/tmp"}) {
    if (!IsWithin(real, hidden)) continue;
    return machine.plan.Refuse(kExitUsage, disk,
                               fmt::format("systemd hides {} from the server; mount the disk under /srv", hidden));
  }
  if (!RunAs(machine.host.server, {"test", "-x", disk})) {
    machine.plan.Refuse(kExitPermission, disk,
                        "the user picket cannot enter it; check its mode and its parents' modes");
  }
}

}  // namespace

DirectoryOwner OwnerOf(const std::string& directory) {
  auto values = ParseToml(FileText(directory + "/picket.toml"), "");
  if (!values) return {};
  return {(*values)["role"].text, (*values)["cluster"].text, (*values)["server"].text};
}

void CheckDataDirectory(Machine& machine, const std::string& directory, const std::string& role) {
  if (!posix::CheckUnlocked(directory)) {
    return machine.plan.Refuse(
        kExitUnavailable, directory,
        "is locked: it is encrypted, and the kernel lacks its key; unlock it with fscrypt unlock");
  }
  const DirectoryOwner owner = OwnerOf(directory);
  CheckFileSystem(machine, directory, owner.role.empty());
  if (owner.role.empty()) {
    if (!PathExists(directory) || IsEmptyDirectory(directory) || PathExists(directory + "/picket.toml.init")) return;
    machine.plan.Refuse(kExitConflict, directory, "is not an empty directory, and holds no server; move it away");
  } else if (owner.role != role || owner.cluster_id != machine.cluster_id) {
    machine.plan.Refuse(kExitConflict, directory,
                        fmt::format("holds a {} of cluster {}; move it away if that cluster no longer needs it",
                                    owner.role, owner.cluster_id));
  }
}

bool CheckDisks(Machine& machine) {
  bool exist = true;
  std::map<dev_t, std::string> devices;
  std::set<std::pair<dev_t, ino_t>> seen;
  if (const auto system = StatLocal("/", true); system && machine.host.has_systemd()) {
    devices[system->identity.first] = "the operating system";
  }
  for (const std::string& disk : machine.options.disks) {
    const auto status = StatLocal(disk, /*follow_symlink=*/true);
    if (!status || status->type != LocalStatus::Type::kDirectory) {
      machine.plan.Refuse(kExitNotFound, disk, "is not a directory; mount the disk, and give its mount point");
      exist = false;
    } else if (!seen.insert(status->identity).second) {
      machine.plan.Refuse(kExitUsage, disk, "is given twice; name each disk once");
    } else if (!OwnerOf(disk).role.empty()) {
      machine.plan.Refuse(kExitConflict, disk, "is a server's data directory; give the disk's mount point");
    } else {
      if (machine.host.has_systemd()) CheckUnitCanUse(machine, disk);
      const auto [first, added] = devices.emplace(status->identity.first, disk);
      if (!added) machine.plan.Warn(disk, "shares a file system with " + first->second + "; check that it is mounted");
    }
  }
  return exist;
}

std::string DiskDropIn(const Host& host, const std::vector<std::string>& disks) {
  if (disks.size() == 1) return fmt::format("[Unit]\nRequiresMountsFor={0}\n[Service]\nReadWritePaths={0}\n", disks[0]);
  // RequiresMountsFor would keep the whole server down while one of its disks cannot be mounted.
  std::vector<std::string> command = {"systemd-escape", "--path", "--suffix=mount"};
  command.insert(command.end(), disks.begin(), disks.end());
  const std::string units = RunAs(host.self, command).value_or("");
  // So would a failed disk in ReadWritePaths, whose "-" excuses only a missing path. Only disks below the directories
  // that stay read-only are named.
  std::string text = fmt::format("[Unit]\nWants={0}\nAfter={0}\n[Service]\nProtectSystem=full\n", TrimSpace(units));
  for (const std::string& disk : disks) {
    std::error_code error;
    const std::string real = std::filesystem::weakly_canonical(disk, error);
    for (const char* read_only : {"/usr", "/etc", "/boot", "/efi"}) {
      if (IsWithin(real, read_only)) text += fmt::format("ReadWritePaths=-{}\n", disk);
    }
  }
  return text;
}

}  // namespace picket::cli::setup
