// The local side of a transfer: files, directories and their attributes. Errors are client::Error values
// that name the path, with the kind that gives the right exit code.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "picket/links.h"
#include "picket/status.h"

namespace picket::cli {

// "subject: No such file or directory", of code LOCAL.
client::Error LocalError(int error_number, std::string_view subject);

class LocalFd {
 public:
  LocalFd() = default;
  explicit LocalFd(int fd) : fd_(fd) {}
  LocalFd(LocalFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  LocalFd& operator=(LocalFd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~LocalFd();
  // Closes it now. Returns errno, or 0.
  int Close();
  int get() const { return fd_; }
  explicit operator bool() const { return fd_ >= 0; }

 private:
  int fd_ = -1;
};

struct ByteRange {
  uint64_t begin = 0;
  uint64_t end = 0;
};

struct LocalStatus {
  enum class Type { kFile, kDirectory, kSymlink, kSpecial };
  Type type = Type::kFile;
  const char* type_name = "";  // "a socket", …
  uint64_t length = 0;
  uint32_t mode = 0;
  int64_t mtime_ns = 0;
  uid_t owner = 0;
  gid_t group = 0;
  std::pair<dev_t, ino_t> identity;
  client::SpecialFile special;
  uint64_t link_count = 1;
  uint64_t allocated_bytes = 0;
};

// kNotFound if there is nothing of that name.
client::Result<LocalStatus> StatLocal(const std::string& path, bool follow_symlink);
// Names, sorted, without "." and "..".
client::Result<std::vector<std::string>> ListLocal(const std::string& path);

// Without `follow_symlink`, a symbolic link gives kConflict: it has replaced the file that the caller saw.
client::Result<LocalFd> OpenForReading(const std::string& path, bool follow_symlink = true);
// Up to `size` bytes; 0 at the end.
client::Result<size_t> ReadLocal(int fd, void* into, size_t size);
// `write_back` starts writing the bytes to the disk, so that a sync at the end has little left to do.
client::Result<> WriteLocalAt(int fd, uint64_t offset, std::span<const char> bytes, bool write_back = true);
// The same for a part of a new file. It leaves out blocks of zeros, so SetLocalLength must follow the last call.
client::Result<> WriteLocalSparseAt(int fd, uint64_t offset, std::span<const char> bytes, bool write_back = true);
client::Result<> SetLocalLength(int fd, uint64_t length);

// A file that appears under its name only when it is complete. Until then it has a hidden name in the
// same directory, which is removed at destruction. It is locked as long as its process lives, so what a killed
// process left behind is told from what another one is writing.
class PendingFile {
 public:
  // The umask, or the default ACL of the directory, applies to `mode`.
  static client::Result<PendingFile> Create(const std::string& path, uint32_t mode = 0600);
  PendingFile(PendingFile&&) noexcept = default;
  PendingFile& operator=(PendingFile&&) = delete;
  ~PendingFile();

  int fd() const { return fd_.get(); }
  // Syncs and closes it, and only then gives it its name. Without `replace` an existing file is left alone:
  // kAlreadyExists.
  client::Result<> Commit(bool replace);
  // Commit of each. Many files share one sync of their file system, where that is as good as a sync of each.
  static std::vector<client::Result<>> CommitAll(std::span<PendingFile> files, bool replace);

  // Removes the hidden files that nobody is writing any more ("": the current directory). Their names contain a
  // checksum, which tells them from a user's files (I222).
  static void RemoveAbandoned(const std::string& directory);

 private:
  PendingFile(std::string path, std::string hidden, LocalFd fd)
      : path_(std::move(path)), hidden_(std::move(hidden)), fd_(std::move(fd)) {}
  client::Result<> Publish(bool replace);

  std::string path_;
  std::string hidden_;  // empty after Commit
  LocalFd fd_;
};

// Removes an empty directory, or a file that still has this length and modification time (otherwise kConflict).
client::Result<> RemoveLocalUnchanged(const std::string& path, uint64_t length, int64_t mtime_ns);

// False: it exists already. A symbolic link does not count as a directory, unless the path ends with a slash.
client::Result<bool> MakeLocalDirectory(const std::string& path, uint32_t mode);
// Makes the names in a directory durable ("": the current one).
client::Result<> SyncLocalDirectory(const std::string& directory);
// The same for each of them. Returns the failures.
std::vector<client::Error> SyncLocalDirectories(const std::set<std::string>& directories);

}  // namespace picket::cli
