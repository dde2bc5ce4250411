#include "common/env/posix/disk/database_env.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/cache_misses.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/loop.h"

namespace picket::posix {
namespace {

constexpr size_t kZerosAhead = 1 << 20;
// Zeros double what the disk writes. Many changes that share a sync share its new length too, and do better without.
constexpr size_t kSmallCommit = 32 << 10;
constexpr size_t kBufferBytesMax = 256 << 10;

leveldb::Status DatabaseError(int error, std::string_view doing, const std::string& path) {
  const std::string message = ErrnoError(error, doing, path).message;
  return error == ENOENT ? leveldb::Status::NotFound(message) : leveldb::Status::IOError(message);
}

leveldb::Status OpenDatabaseFile(const std::string& path, int flags, UniqueFd* out) {
  int fd = -1;
  do {
    fd = ::open(path.c_str(), flags | O_CLOEXEC, 0644);
  } while (fd < 0 && errno == EINTR);
  if (fd < 0) return DatabaseError(errno, "open", path);
  *out = UniqueFd(fd);
  return leveldb::Status::OK();
}

// Fewer bytes only at the end of the file.
leveldb::Status ReadDatabaseFile(int fd, const std::string& path, uint64_t offset, size_t size, leveldb::Slice* result,
                                 char* scratch) {
  size_t done = 0;
  while (done < size) {
    const ssize_t n = ::pread(fd, scratch + done, size - done, static_cast<off_t>(offset + done));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return DatabaseError(errno, "read", path);
    if (n == 0) break;
    done += static_cast<size_t>(n);
  }
  *result = leveldb::Slice(scratch, done);
  return leveldb::Status::OK();
}

leveldb::Status NotCached() { return leveldb::Status::IOError("not in the page cache"); }

// Makes a call that may wait for the disk. On a loop, that parks the step.
leveldb::Status OffTheLoop(const std::function<leveldb::Status()>& call) {
  constexpr Nanos kHungAfter = 2s;
  Loop* const loop = Loop::Current();
  if (loop == nullptr) return call();
  leveldb::Status status;
  loop->Park([&] { status = call(); }, kHungAfter);
  return status;
}

// Guesses from the time of recent reads whether the next one needs the disk, for file systems without RWF_NOWAIT.
class ReadTimes {
 public:
  bool slow() const { return average_.load() > kSlow; }
  void Add(Nanos took) {
    const Nanos before = average_;
    average_ = before + (std::min(took, kLongestCounted) - before) / kAveraged;
  }

 private:
  static constexpr Nanos kSlow = 60us;
  static constexpr Nanos kLongestCounted = 500us;  // one read that was preempted must not decide
  static constexpr int kAveraged = 32;
  std::atomic<Nanos> average_{};
};

class SequentialDatabaseFile final : public leveldb::SequentialFile {
 public:
  SequentialDatabaseFile(UniqueFd fd, std::string path) : fd_(std::move(fd)), path_(std::move(path)) {}
  leveldb::Status Read(size_t size, leveldb::Slice* result, char* scratch) override {
    const leveldb::Status read = ReadDatabaseFile(fd_.get(), path_, position_, size, result, scratch);
    return read.ok() ? Skip(result->size()) : read;
  }
  leveldb::Status Skip(uint64_t size) override {
    position_ += size;
    return leveldb::Status::OK();
  }

 private:
  const UniqueFd fd_;
  const std::string path_;
  uint64_t position_ = 0;
};

// Tables may keep a fifth of the process's file descriptors. One beyond that is opened for each read.
class TableFile final : public leveldb::RandomAccessFile {
 public:
  TableFile(UniqueFd fd, std::string path, std::atomic<rlim_t>* kept, ReadTimes* times)
      : path_(std::move(path)), kept_(kept), times_(times) {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || *kept_ >= limit.rlim_cur / 5) return;
    ++*kept_;
    fd_ = std::move(fd);
  }
  ~TableFile() override {
    if (fd_) --*kept_;
  }
  leveldb::Status Read(uint64_t offset, size_t size, leveldb::Slice* result, char* scratch) const override {
    if (fd_) return ReadFrom(fd_.get(), offset, size, result, scratch);
    UniqueFd fd;
    const leveldb::Status opened = OpenDatabaseFile(path_, O_RDONLY, &fd);
    return opened.ok() ? ReadFrom(fd.get(), offset, size, result, scratch) : opened;
  }

 private:
  leveldb::Status ReadFrom(int fd, uint64_t offset, size_t size, leveldb::Slice* result, char* scratch) const {
    const iovec piece{scratch, size};
    const ssize_t cached = ::preadv2(fd, &piece, 1, static_cast<off_t>(offset), RWF_NOWAIT);
    const int error = cached < 0 ? errno : EAGAIN;  // only a read that waits can tell that the file is short
    if (std::cmp_equal(cached, size)) {
      *result = leveldb::Slice(scratch, size);
      return leveldb::Status::OK();
    }
    const auto read = [&] {
      const Mono begun = Loop::Now();
      leveldb::Status status = ReadDatabaseFile(fd, path_, offset, size, result, scratch);
      times_->Add(Loop::Now() - begun);
      return status;
    };
    if (error == EIO) return DatabaseError(error, "read", path_);
    if (error != EAGAIN && !times_->slow()) return read();
    ++cache_misses.count;
    if (cache_misses.refuse) return NotCached();
    if (Loop::Current() != nullptr) ++cache_misses.parked;
    return OffTheLoop(read);
  }

  const std::string path_;
  std::atomic<rlim_t>* const kept_;
  ReadTimes* const times_;
  UniqueFd fd_;
};

class WritableDatabaseFile final : public leveldb::WritableFile {
 public:
  // `directory`, if open, is synced with the file: once for a log, each time for a MANIFEST, which names new tables.
  WritableDatabaseFile(UniqueFd fd, UniqueFd directory, std::string path)
      : fd_(std::move(fd)), directory_(std::move(directory)), path_(std::move(path)), is_log_(path_.ends_with(".log")) {}
  ~WritableDatabaseFile() override { (void)Close(); }

  leveldb::Status Append(const leveldb::Slice& data) override {
    buffer_.append(data.data(), data.size());
    return buffer_.size() < kBufferBytesMax ? leveldb::Status::OK() : Flush();
  }

  leveldb::Status Flush() override {
    const std::string bytes = std::exchange(buffer_, {});  // what cannot be written now is never written: it has failed
    if (bytes.empty()) return leveldb::Status::OK();
    if (write_error_.ok()) write_error_ = WriteAt(size_, bytes);
    if (!write_error_.ok()) return write_error_;
    size_ += bytes.size();
    if (!is_log_ || size_ <= zeros_end_ || usual_commit_ > kSmallCommit) return leveldb::Status::OK();
    // Best effort: without room for them the log grows with what is written, and says so when that does not fit.
    static constexpr std::array<char, 64 << 10> kZeros{};
    for (zeros_end_ = size_; zeros_end_ < size_ + kZerosAhead; zeros_end_ += kZeros.size()) {
      if (!WriteAt(zeros_end_, {kZeros.data(), kZeros.size()}).ok()) break;
    }
    return leveldb::Status::OK();
  }

  leveldb::Status Sync() override {
    const auto flushed = Flush();
    if (!flushed.ok()) return flushed;
    usual_commit_ = (7 * usual_commit_ + size_ - std::exchange(synced_, size_)) / 8;
    if (directory_ && ::fsync(directory_.get()) != 0) return Failed("sync the directory of");
    if (is_log_) directory_ = UniqueFd();
    return ::fdatasync(fd_.get()) == 0 ? leveldb::Status::OK() : Failed("sync");
  }

  leveldb::Status Close() override {
    if (!fd_) return leveldb::Status::OK();
    leveldb::Status closed = Flush();
    if (is_log_ && ::ftruncate(fd_.get(), static_cast<off_t>(size_)) != 0 && closed.ok()) closed = Failed("cut");
    fd_ = UniqueFd();
    return closed;
  }

 private:
  leveldb::Status WriteAt(uint64_t offset, std::string_view bytes) const {
    while (!bytes.empty()) {
      const ssize_t n = ::pwrite(fd_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
      if (n < 0 && errno == EINTR) continue;
      if (n < 0) return Failed("write");
      if (n == 0) return DatabaseError(EIO, "write", path_);
      offset += static_cast<uint64_t>(n);
      bytes.remove_prefix(static_cast<size_t>(n));
    }
    return leveldb::Status::OK();
  }
  leveldb::Status Failed(std::string_view doing) const {
    return leveldb::Status::IOError(ErrnoError(errno, doing, path_).message);
  }

  UniqueFd fd_;
  UniqueFd directory_;
  const std::string path_;
  const bool is_log_;
  leveldb::Status write_error_;  // the first: what follows lost bytes would be in the wrong place
  std::string buffer_;       // appended and not yet written
  uint64_t size_ = 0;        // of what is written
  uint64_t zeros_end_ = 0;
  uint64_t synced_ = 0;
  uint64_t usual_commit_ = 0;  // bytes, a moving average
};

class PosixDatabaseEnv final : public leveldb::EnvWrapper {
 public:
  PosixDatabaseEnv() : EnvWrapper(leveldb::Env::Default()) {}

  leveldb::Status NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) override {
    UniqueFd fd;
    leveldb::Status opened = OpenDatabaseFile(path, O_RDONLY, &fd);
    *file = opened.ok() ? new SequentialDatabaseFile(std::move(fd), path) : nullptr;
    return opened;
  }

  leveldb::Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override {
    UniqueFd fd;
    leveldb::Status opened = OffTheLoop([&] { return OpenDatabaseFile(path, O_RDONLY, &fd); });
    *file = opened.ok() ? new TableFile(std::move(fd), path, &table_descriptors_, &read_times_) : nullptr;
    return opened;
  }

  leveldb::Status GetFileSize(const std::string& path, uint64_t* size) override {
    return OffTheLoop([&] { return target()->GetFileSize(path, size); });
  }

  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override {
    *file = nullptr;
    const size_t name_at = path.rfind('/') + 1;
    const std::string parent = name_at == 0 ? "." : path.substr(0, name_at);
    UniqueFd directory;
    if (path.ends_with(".log") || std::string_view(path).substr(name_at).starts_with("MANIFEST")) {
      if (auto opened = OpenDatabaseFile(parent, O_RDONLY | O_DIRECTORY, &directory); !opened.ok()) return opened;
    }
    UniqueFd fd;
    if (auto opened = OpenDatabaseFile(path, O_TRUNC | O_WRONLY | O_CREAT, &fd); !opened.ok()) {
      if (!opened.ToString().contains(std::generic_category().message(ENOSPC)) || HasFreeInodes(parent)) return opened;
      return leveldb::Status::IOError(ErrnoError(ENOSPC, "open", path).message, "the file system has no free inodes");
    }
    *file = new WritableDatabaseFile(std::move(fd), std::move(directory), path);
    return leveldb::Status::OK();
  }

  leveldb::Status GetChildren(const std::string& dir, std::vector<std::string>* names) override {
    names->clear();
    UniqueFd fd;
    if (auto opened = OpenDatabaseFile(dir, O_RDONLY | O_DIRECTORY, &fd); !opened.ok()) return opened;
    DIR* const stream = ::fdopendir(fd.get());
    if (stream == nullptr) return DatabaseError(errno, "list", dir);
    fd.release();
    for (errno = 0; const dirent* entry = ::readdir(stream); errno = 0) names->emplace_back(entry->d_name);
    const int error = errno;
    ::closedir(stream);
    return error == 0 ? leveldb::Status::OK() : DatabaseError(error, "list", dir);
  }

 private:
  // A file system that allocates inodes on demand reports 0 of 0.
  static bool HasFreeInodes(const std::string& dir) {
    struct statvfs info {};
    return ::statvfs(dir.c_str(), &info) != 0 || info.f_files == 0 || info.f_favail > 0;
  }

  std::atomic<rlim_t> table_descriptors_ = 0;
  ReadTimes read_times_;
};

}  // namespace

leveldb::Env* DatabaseEnv() {
  static leveldb::Env* const env = new PosixDatabaseEnv();
  return env;
}

}  // namespace picket::posix
