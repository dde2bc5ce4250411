#include "common/env/posix/disk/storage.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/fscrypt.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>

#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>
#include <span>

#include "common/base/crc32c.h"
#include "common/env/posix/fd.h"

namespace picket::posix {
namespace {

constexpr int kMaxStackedDevices = 16;

struct ExistingPath {
  std::string path;
  struct statx status{};
  bool hides_rest = false;  // this process may not look below it

  bool has_fscrypt() const { return (status.stx_attributes & STATX_ATTR_ENCRYPTED) != 0; }
  bool is_directory() const { return S_ISDIR(status.stx_mode); }
};

// The path itself, or its nearest ancestor that can be seen.
std::optional<ExistingPath> FindExisting(const std::string& path) {
  for (ExistingPath found{.path = path};;) {
    if (::statx(AT_FDCWD, found.path.c_str(), 0, STATX_TYPE, &found.status) == 0) return found;
    if (errno != ENOENT && errno != EACCES) return std::nullopt;
    found.hides_rest = found.hides_rest || errno == EACCES;
    const std::string parent = EnclosingDirectory(found.path);
    if (parent == found.path) return std::nullopt;
    found.path = parent;
  }
}

UniqueFd OpenDirectory(const std::string& path) {
  return UniqueFd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

std::string FirstLineIn(const std::string& path) {
  std::ifstream file(path);
  std::string line;
  std::getline(file, line);
  return line;
}

bool LacksKey(const std::string& directory) {
  const UniqueFd fd = OpenDirectory(directory);
  fscrypt_get_policy_ex_arg policy{};
  policy.policy_size = sizeof policy.policy;
  if (::ioctl(fd.get(), FS_IOC_GET_ENCRYPTION_POLICY_EX, &policy) == 0 && policy.policy.version == FSCRYPT_POLICY_V2) {
    fscrypt_get_key_status_arg key{};
    key.key_spec.type = FSCRYPT_KEY_SPEC_TYPE_IDENTIFIER;
    std::memcpy(key.key_spec.u.identifier, policy.policy.v2.master_key_identifier, FSCRYPT_KEY_IDENTIFIER_SIZE);
    return ::ioctl(fd.get(), FS_IOC_GET_ENCRYPTION_KEY_STATUS, &key) == 0 && key.status != FSCRYPT_KEY_STATUS_PRESENT;
  }
  // The key of a policy of version 1 may be in any keyring of the process, so only an attempt tells.
  const UniqueFd nameless(::open(directory.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  return nameless.get() < 0 && errno == ENOKEY;
}

bool IsLocked(const ExistingPath& found) { return found.has_fscrypt() && found.is_directory() && LacksKey(found.path); }

// As in /sys/fs/btrfs; empty for any other file system. The device number of a Btrfs is only that of its subvolume.
std::string BtrfsUuid(int directory) {
  struct statfs status{};
  btrfs_ioctl_fs_info_args info{};
  if (::fstatfs(directory, &status) != 0 || static_cast<uint32_t>(status.f_type) != BTRFS_SUPER_MAGIC ||
      ::ioctl(directory, BTRFS_IOC_FS_INFO, &info) != 0) {
    return "";
  }
  std::string uuid;
  for (const unsigned char byte : std::span(info.fsid)) {
    const size_t size = uuid.size();
    uuid += fmt::format("{}{:02x}", size == 8 || size == 13 || size == 18 || size == 23 ? "-" : "", byte);
  }
  return uuid;
}

// Copies of one disk image have the same UUID, so the running kernel is part of the identity. A project quota gives a
// directory a space of its own.
uint64_t IdentityOf(const std::string& device, int directory) {
  const std::string boot = FirstLineIn("/proc/sys/kernel/random/boot_id");
  if (boot.empty()) return 0;
  fsxattr attributes{};
  if (::ioctl(directory, FS_IOC_FSGETXATTR, &attributes) != 0) attributes = {};
  const std::string local = fmt::format("{} {}", device, attributes.fsx_projid);
  return uint64_t{Crc32c(boot)} << 32 | Crc32c(local + boot);
}

Encryption OfDevice(const std::filesystem::path& device, int depth);

// Nothing if the directory is empty.
std::optional<Encryption> OfDevicesIn(const std::filesystem::path& directory, int depth) {
  std::optional<Encryption> weakest;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
    const Encryption one = OfDevice(at->path(), depth + 1);
    if (one == Encryption::kNone) return one;
    if (weakest != Encryption::kUnknown) weakest = one;
  }
  return error ? Encryption::kUnknown : weakest;
}

Encryption OfDevice(const std::filesystem::path& device, int depth) {
  std::error_code error;
  const std::filesystem::path real = std::filesystem::canonical(device, error);
  if (error || depth > kMaxStackedDevices) return Encryption::kUnknown;
  if (std::filesystem::exists(real / "partition", error)) return OfDevice(real.parent_path(), depth + 1);
  const std::string uuid = FirstLineIn(real / "dm/uuid");
  if (uuid.starts_with("CRYPT-LUKS")) return Encryption::kLuks;
  const Encryption below = OfDevicesIn(real / "slaves", depth).value_or(Encryption::kNone);
  // Some of cryptsetup's other mappings encrypt, and some only verify.
  return below == Encryption::kNone && uuid.starts_with("CRYPT-") ? Encryption::kUnknown : below;
}

}  // namespace

Encryption EncryptionOfDevice(const std::string& device) { return OfDevice(device, 0); }

Encryption EncryptionOfDevicesIn(const std::string& directory) {
  return OfDevicesIn(directory, 0).value_or(Encryption::kUnknown);
}

Result<StorageInfo> InspectStorageOf(const std::string& path) {
  const auto found = FindExisting(path);
  if (!found) return StorageInfo();
  const std::string directory = found->is_directory() ? found->path : EnclosingDirectory(found->path);
  const UniqueFd fd = OpenDirectory(directory);
  const std::string btrfs = BtrfsUuid(fd.get());
  const std::string device = fmt::format("{}:{}", found->status.stx_dev_major, found->status.stx_dev_minor);
  StorageInfo info{.file_system = IdentityOf(btrfs.empty() ? device : btrfs, fd.get()), .locked = IsLocked(*found)};
  if (found->has_fscrypt()) {
    info.encryption = Encryption::kFscrypt;
  } else if (btrfs.empty()) {
    info.encryption = EncryptionOfDevice("/sys/dev/block/" + device);
  } else {
    info.encryption = EncryptionOfDevicesIn("/sys/fs/btrfs/" + btrfs + "/devices");
  }
  if (info.encryption == Encryption::kNone && found->hides_rest) info.encryption = Encryption::kUnknown;
  // A file that could not be opened for want of descriptors must not pass for one that is absent.
  if (const UniqueFd further = OpenDirectory("/"); further.get() < 0) {
    if (Error error = ErrnoError(errno, "inspect", path); IsResourceShortage(error)) return Fail(std::move(error));
  }
  return info;
}

Status CheckUnlocked(const std::string& path) {
  const auto found = FindExisting(path);
  if (!found || !IsLocked(*found)) return {};
  return Fail(Error(Code::kIoError, found->path + " is locked: it is encrypted, and the kernel lacks its key")
                  .WithNextStep("unlock it, as with 'fscrypt unlock'; do not remove or move what is in it"));
}

}  // namespace picket::posix
