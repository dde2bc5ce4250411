#include "common/env/posix/disk/prefetcher.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <optional>
#include <tuple>

#include "common/base/mutation.h"
#include "common/env/net.h"

namespace picket::posix {
namespace {

uint64_t CachePageSize() {
  static const auto size = static_cast<uint64_t>(::getpagesize());
  return size;
}

uint64_t PagesSpanned(uint64_t offset, size_t size) {
  return (offset + size - 1) / CachePageSize() - offset / CachePageSize() + 1;
}

// Includes pages that are still being read. Empty where the kernel lacks cachestat(2), which came with Linux 6.5.
std::optional<uint64_t> AllocatedPages(int fd, uint64_t offset, size_t size) {
  struct Range {
    uint64_t offset;
    uint64_t size;
  } const range{offset, size};
  struct {
    uint64_t cached, dirty, in_writeback, evicted, recently_evicted;
  } pages{};
  constexpr int kCachestat = 451;  // on every architecture; the C library has no wrapper yet
  if (::syscall(kCachestat, fd, &range, &pages, 0) != 0) return std::nullopt;
  return pages.cached;
}

// The mapping is never touched, so this starts no I/O.
uint64_t UpToDatePages(int fd, uint64_t offset, size_t size) {
  std::vector<unsigned char> pages(PagesSpanned(offset, size));
  const size_t length = pages.size() * CachePageSize();
  void* mapped =
      ::mmap(nullptr, length, PROT_NONE, MAP_SHARED, fd, static_cast<off_t>(offset - offset % CachePageSize()));
  if (mapped == MAP_FAILED) return 0;
  const bool known = ::mincore(mapped, length, pages.data()) == 0;
  ::munmap(mapped, length);
  if (!known) return 0;
  return static_cast<uint64_t>(std::ranges::count_if(pages, [](unsigned char page) { return (page & 1U) != 0; }));
}

// Blocks. readahead(2) would return before the pages are read, and fills the cache with small pages.
bool ReadIntoCache(int fd, uint64_t offset, size_t size) {
  const UniqueFd null(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  std::array<int, 2> ends{};
  if (!null || ::pipe2(ends.data(), O_CLOEXEC) != 0) return false;
  const UniqueFd out(ends[0]);
  const UniqueFd in(ends[1]);
  // The kernel reads ahead by read_ahead_kb, or by the size of the request if that is larger. A request is no larger
  // than its pipe, and the pipe inside sendfile(2) holds only 64 KiB. If this fails, the load is merely slower.
  std::ignore = ::fcntl(in.get(), F_SETPIPE_SZ, static_cast<int>(kMaxFramePayload));
  auto at = static_cast<loff_t>(offset);
  for (size_t left = size; left > 0;) {
    const ssize_t n = RetryOnEintr([&] { return ::splice(fd, &at, in.get(), nullptr, left, 0); });
    if (n <= 0 || ::splice(out.get(), nullptr, null.get(), nullptr, static_cast<size_t>(n), 0) != n) return false;
    left -= static_cast<size_t>(n);
  }
  const std::optional<uint64_t> allocated = AllocatedPages(fd, offset, size);
  return (allocated ? *allocated : UpToDatePages(fd, offset, size)) >= PagesSpanned(offset, size);
}

}  // namespace

bool Prefetcher::HasSettled() {
  if (!last_miss_) return true;
  if (env_.Now() - *last_miss_ < kSettledAfter) return false;
  NoteMiss();  // until the next look
  struct stat status{};
  if (::fstat(fd_->get(), &status) != 0 || status.st_size == 0) return false;
  const auto size = static_cast<size_t>(status.st_size);
  const uint64_t up_to_date = UpToDatePages(fd_->get(), 0, size);
  if (AllocatedPages(fd_->get(), 0, size) == up_to_date) last_miss_.reset();
  return !last_miss_;
}

bool Prefetcher::IsCached(uint64_t offset, size_t size) {
  const uint64_t pages = PagesSpanned(offset, size);
  const std::optional<uint64_t> allocated = AllocatedPages(fd_->get(), offset, size);
  const bool cached =
      allocated.value_or(pages) >= pages && ((allocated && (HasSettled() || PICKET_MUTANT(slice_up_to_date))) ||
                                             UpToDatePages(fd_->get(), offset, size) == pages);
  if (!cached) NoteMiss();
  return cached;
}

bool Prefetcher::IsReady(uint64_t offset, size_t size) {
  return (StreamBefore(offset, size) == nullptr || PICKET_MUTANT(slice_read_ahead)) && IsCached(offset, size);
}

Task<bool> Prefetcher::Load(uint64_t offset, size_t size) {
  Stream* stream = StreamBefore(offset, size);
  if (stream == nullptr) {
    if (streams_.size() == kMaxStreams) streams_.erase(streams_.begin());
    stream = &streams_.emplace_back(Stream{.order = std::make_shared<FifoLock>(env_)});
  }
  NoteMiss();
  stream->begin = offset;
  stream->end = offset + size;
  const std::shared_ptr<FifoLock> order = stream->order;
  const FifoLock::Ticket turn = co_await order->Lock();
  auto work = [fd = fd_, offset, size] { return ReadIntoCache(fd->get(), offset, size); };
  co_return co_await workers_.Run<bool>(std::move(work));
}

Prefetcher::Stream* Prefetcher::StreamBefore(uint64_t offset, size_t size) {
  // Ranges are rounded to checksum blocks, so consecutive ones may overlap.
  const auto found = std::ranges::find_if(streams_, [&](const Stream& stream) {
    return stream.begin <= offset && offset <= stream.end && offset + size > stream.end;
  });
  return found == streams_.end() ? nullptr : &*found;
}

}  // namespace picket::posix
