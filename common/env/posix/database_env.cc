#include "common/env/posix/database_env.h"

#include <fcntl.h>

#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "common/env/posix/fd.h"

namespace picket::posix {
namespace {

constexpr size_t kZerosAhead = 1 << 20;
// Zeros double what the disk writes. Many changes that share a sync share its new length too, and do better without.
constexpr size_t kSmallCommit = 32 << 10;
constexpr size_t kBufferBytesMax = 256 << 10;

class LogFile final : public leveldb::WritableFile {
 public:
  LogFile(UniqueFd fd, std::string path) : fd_(std::move(fd)), path_(std::move(path)) {}
  ~LogFile() override { (void)Close(); }

  leveldb::Status Append(const leveldb::Slice& data) override {
    buffer_.append(data.data(), data.size());
    return buffer_.size() < kBufferBytesMax ? leveldb::Status::OK() : Flush();
  }

  leveldb::Status Flush() override {
    const std::string bytes = std::exchange(buffer_, {});  // what cannot be written now is never written: it has failed
    const auto written = WriteAt(size_, bytes);
    if (!written.ok()) return written;
    size_ += bytes.size();
    if (size_ <= zeros_end_ || usual_commit_ > kSmallCommit) return leveldb::Status::OK();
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
    return ::fdatasync(fd_.get()) == 0 ? leveldb::Status::OK() : Failed("sync");
  }

  leveldb::Status Close() override {
    if (!fd_) return leveldb::Status::OK();
    leveldb::Status closed = Flush();
    if (::ftruncate(fd_.get(), static_cast<off_t>(size_)) != 0 && closed.ok()) closed = Failed("cut");
    fd_ = UniqueFd();
    return closed;
  }

 private:
  leveldb::Status WriteAt(uint64_t offset, std::string_view bytes) const {
    while (!bytes.empty()) {
      const ssize_t n = ::pwrite(fd_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
      if (n < 0 && errno == EINTR) continue;
      if (n < 0) return Failed("write");
      offset += static_cast<uint64_t>(n);
      bytes.remove_prefix(static_cast<size_t>(n));
    }
    return leveldb::Status::OK();
  }
  leveldb::Status Failed(std::string_view doing) const {
    return leveldb::Status::IOError(ErrnoError(errno, doing, path_).message);
  }

  UniqueFd fd_;
  const std::string path_;
  std::string buffer_;       // appended and not yet written
  uint64_t size_ = 0;        // of what is written
  uint64_t zeros_end_ = 0;
  uint64_t synced_ = 0;
  uint64_t usual_commit_ = 0;  // bytes, a moving average
};

class ZerosAheadEnv final : public leveldb::EnvWrapper {
 public:
  ZerosAheadEnv() : EnvWrapper(leveldb::Env::Default()) {}

  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override {
    if (!path.ends_with(".log")) return EnvWrapper::NewWritableFile(path, file);
    *file = nullptr;
    UniqueFd fd(::open(path.c_str(), O_TRUNC | O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
    if (!fd) return leveldb::Status::IOError(ErrnoError(errno, "open", path).message);
    *file = new LogFile(std::move(fd), path);
    return leveldb::Status::OK();
  }
};

}  // namespace

leveldb::Env* DatabaseEnv() {
  static leveldb::Env* const env = new ZerosAheadEnv();
  return env;
}

}  // namespace picket::posix
