#include "client/cli/engine/copy/local_source.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "client/cli/engine/copy/local_acl.h"
#include "common/base/error.h"

namespace picket::cli {

client::Result<LocalSource> LocalSource::Open(const std::string& path, bool follow_symlink) {
  PICKET_ASSIGN(file, OpenForReading(path, follow_symlink));
  return Inspect(LocalSource(path, std::move(file)));
}

client::Result<LocalSource> LocalSource::StandardInput() { return Inspect(LocalSource("standard input", LocalFd())); }

client::Result<LocalSource> LocalSource::OfArgument(const std::string& argument) {
  return argument == "-" ? StandardInput() : Open(argument);
}

client::Result<LocalSource> LocalSource::Inspect(LocalSource source) {
  if (fstat(source.fd(), &source.opened_) != 0) return std::unexpected(LocalError(errno, source.name_));
  if (S_ISDIR(source.opened_.st_mode)) return std::unexpected(LocalError(EISDIR, source.name_));
  if (S_ISREG(source.opened_.st_mode)) {
    const off_t position = std::max<off_t>(lseek(source.fd(), 0, SEEK_CUR), 0);
    source.known_bytes_ = static_cast<uint64_t>(std::max<off_t>(source.opened_.st_size - position, 0));
  }
  return source;
}

int LocalSource::fd() const { return file_ ? file_.get() : STDIN_FILENO; }

uint32_t LocalSource::mode() const {
  return wait_fd() < 0 ? ModeWithoutLocalAcl(name_, opened_.st_mode & 07777) : 0666;
}

int LocalSource::wait_fd() const { return file_ && S_ISREG(opened_.st_mode) ? -1 : fd(); }

client::Result<> LocalSource::Seek(uint64_t offset) {
  if (lseek(fd(), static_cast<off_t>(offset), SEEK_SET) < 0) return std::unexpected(LocalError(errno, name_));
  read_bytes_ = offset;
  return {};
}

ByteRange LocalSource::NextData(uint64_t offset) {
  const off_t data = lseek(fd(), static_cast<off_t>(offset), SEEK_DATA);
  if (data < 0) return {errno == ENXIO ? known_bytes_ : std::min(offset, known_bytes_), known_bytes_};
  const off_t hole = lseek(fd(), data, SEEK_HOLE);
  return {std::min<uint64_t>(data, known_bytes_), hole <= data ? known_bytes_ : std::min<uint64_t>(hole, known_bytes_)};
}

client::Result<size_t> LocalSource::Read(void* into, size_t size) {
  auto n = ReadLocal(fd(), into, size);
  if (!n || !S_ISREG(opened_.st_mode)) return n;
  read_bytes_ += *n;
  // A file that keeps growing may never reach its end.
  if (*n > 0 && read_bytes_ <= known_bytes_) return n;
  struct stat now{};
  if (fstat(fd(), &now) != 0) return std::unexpected(LocalError(errno, name_));
  const bool same_time = now.st_mtim.tv_sec == opened_.st_mtim.tv_sec && now.st_mtim.tv_nsec == opened_.st_mtim.tv_nsec;
  if (now.st_size == opened_.st_size && same_time) return n;
  return std::unexpected(client::Error{
      .kind = client::ErrorKind::kConflict,
      .code = "SOURCE_CHANGED",
      .message = fmt::format("{} was modified while it was read ({} bytes before, {} now)", name_, opened_.st_size,
                             now.st_size),
      .next_step = "copy it when nothing writes to it, or send it through a pipe (cat FILE | picket ...)"});
}

}  // namespace picket::cli
