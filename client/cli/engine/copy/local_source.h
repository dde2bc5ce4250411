// A local file or standard input that is read to its end, with a check that it did not change meanwhile.
#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <string>

#include "client/cli/engine/copy/local_file.h"

namespace picket::cli {

class LocalSource {
 public:
  static client::Result<LocalSource> Open(const std::string& path, bool follow_symlink = true);
  static client::Result<LocalSource> StandardInput();
  // A command line argument: "-" is standard input.
  static client::Result<LocalSource> OfArgument(const std::string& argument);

  // Up to `size` bytes; 0 at the end. A regular file whose size or modification time has changed since it was opened
  // gives kConflict instead of the end. Its size need not be its length: those in /proc and /sys are not.
  client::Result<size_t> Read(void* into, size_t size);

  // These two are for a named regular file. Seek sets where Read goes on.
  client::Result<> Seek(uint64_t offset);
  // The first range at or after `offset` that is no hole; an empty one at the end of the file if there is none. Seek
  // must precede the next Read.
  ByteRange NextData(uint64_t offset);

  // The descriptor to poll before each read; -1 for a named regular file.
  int wait_fd() const;
  // The bytes it is known to give; 0 for a pipe.
  uint64_t known_bytes() const { return known_bytes_; }
  // Of a named regular file, as ModeWithoutLocalAcl; otherwise 0666.
  uint32_t mode() const;

 private:
  LocalSource(std::string name, LocalFd file) : name_(std::move(name)), file_(std::move(file)) {}
  static client::Result<LocalSource> Inspect(LocalSource source);
  int fd() const;

  std::string name_;
  LocalFd file_;  // empty for standard input
  struct stat opened_{};
  uint64_t known_bytes_ = 0;
  uint64_t read_bytes_ = 0;
};

}  // namespace picket::cli
