#include "client/cli/copy/download.h"

#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "client/cli/copy/local_file.h"
#include "client/cli/copy/remote_source.h"
#include "client/cli/shell/interrupt.h"

namespace picket::cli {
namespace {

using client::Error;
using client::ErrorKind;
using client::Reader;
using client::Result;

constexpr size_t kBlockBytes = 4 << 20;

Error MadeError(ErrorKind kind, std::string code, std::string message, std::string next_step) {
  Error error;
  error.kind = kind;
  error.code = std::move(code);
  error.message = std::move(message);
  error.next_step = std::move(next_step);
  return error;
}

Error InterruptedError() {
  return MadeError(ErrorKind::kInternal, "INTERRUPTED", "stopped by a signal", "nothing was left behind");
}

// Ranges of one chunk each, taken by whoever is free.
class RangeReader {
 public:
  RangeReader(Reader& reader, int fd, Progress& progress, uint64_t length, uint64_t range_bytes)
      : reader_(reader), fd_(fd), progress_(progress), length_(length), range_bytes_(range_bytes) {}

  Result<uint64_t> Run(uint32_t streams, uint64_t already_copied = 0) {
    copied_ = begin_ = already_copied;
    {
      std::vector<std::jthread> workers;
      for (uint32_t i = 0; i < streams; ++i) workers.emplace_back([this] { Work(); });
    }
    if (error_) return std::unexpected(*error_);
    return copied_.load();
  }

 private:
  void Work() {
    std::vector<char> block(kBlockBytes);
    while (true) {
      const uint64_t from = next_.fetch_add(range_bytes_);
      if (from >= length_) return;
      const uint64_t to = std::min(length_, from + range_bytes_);
      if (auto done = CopyRange(std::max(from, begin_), to, block); !done) {
        std::lock_guard lock(mutex_);
        if (!error_) error_ = done.error();
        next_ = length_;
        return;
      }
    }
  }

  Result<> CopyRange(uint64_t from, uint64_t to, std::vector<char>& block) {
    while (from < to) {
      if (Interrupted()) return std::unexpected(InterruptedError());
      const auto n = reader_.ReadAt(from, block.data(), std::min<uint64_t>(block.size(), to - from));
      if (!n) return std::unexpected(n.error());
      if (*n == 0) return {};  // Download compares the lengths
      if (auto written = WriteLocalAt(fd_, from, {block.data(), *n}); !written) return written;
      from += *n;
      copied_ += *n;
      progress_.AddDone(*n);
    }
    return {};
  }

  Reader& reader_;
  const int fd_;
  Progress& progress_;
  const uint64_t length_;
  const uint64_t range_bytes_;
  uint64_t begin_ = 0;
  std::atomic<uint64_t> next_ = 0;
  std::atomic<uint64_t> copied_ = 0;
  std::mutex mutex_;
  std::optional<Error> error_;
};

// Reading in order uses only the servers of one chunk at a time. If the first pieces show that these may be the
// bottleneck, the rest is read from several chunks at once. That costs copies, which only pays below about 170 MB/s,
// and it gains nothing behind a very slow link.
Result<uint64_t> ReadInOrder(Reader& reader, int fd, Progress& progress) {
  constexpr uint64_t kTrialBytes = 4 << 20;
  constexpr std::chrono::milliseconds kFastTrial(25);
  constexpr std::chrono::seconds kSlowTrial(2);
  constexpr uint32_t kChunksAtOnce = 6;
  const client::FileStatus& status = reader.status();
  // The change discards up to 8 MiB of read-ahead, which must be a small part of the file.
  const bool divisible = !status.open && status.length >= std::max(uint64_t{128} << 20, 2 * status.chunk_size);
  std::chrono::nanoseconds waited{};
  uint64_t offset = 0;
  while (true) {
    if (Interrupted()) return std::unexpected(InterruptedError());
    if (divisible && offset == kTrialBytes && waited > kFastTrial && waited < kSlowTrial) {
      return RangeReader(reader, fd, progress, status.length, status.chunk_size).Run(kChunksAtOnce, offset);
    }
    const auto asked = std::chrono::steady_clock::now();
    const auto bytes = reader.Next();
    waited += std::chrono::steady_clock::now() - asked;
    if (!bytes) return std::unexpected(bytes.error());
    if (bytes->empty()) return offset;
    if (auto written = WriteLocalAt(fd, offset, *bytes); !written) return std::unexpected(written.error());
    offset += bytes->size();
    progress.AddDone(bytes->size());
  }
}

}  // namespace

Result<uint64_t> Download(client::Client& client, Reader& reader, int fd, Progress& progress, uint32_t streams) {
  const client::FileStatus& status = reader.status();
  const bool in_ranges = streams > 1 && !status.open && status.length > status.chunk_size;
  const auto copied = in_ranges ? RangeReader(reader, fd, progress, status.length, status.chunk_size).Run(streams)
                                : ReadInOrder(reader, fd, progress);
  if (!copied) return std::unexpected(copied.error());
  if (auto same = CheckUnchanged(client, status, *copied); !same) return std::unexpected(same.error());
  return *copied;
}

}  // namespace picket::cli
