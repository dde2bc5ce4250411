#include "bench/load/warm.h"

#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

namespace picket::bench {
namespace {

constexpr size_t kPiece = 128 << 10;

double ThreadCpu() {
  timespec t{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
  return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_nsec) * 1e-9;
}

}  // namespace

WarmMemory::WarmMemory(const std::string& directory, uint64_t bytes)
    : file_(::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600)) {
  const std::vector<char> piece(kPiece, 'x');
  while (file_ && held_ < bytes + kAhead) {
    if (::write(file_.get(), piece.data(), piece.size()) <= 0) break;
    held_ += piece.size();
  }
  Release(kAhead);
  cpu_s_ = 0;
}

void WarmMemory::Release(uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  if (held_ == 0) return;
  const double begun = ThreadCpu();
  held_ -= std::min(held_, bytes);
  if (::ftruncate(file_.get(), static_cast<off_t>(held_)) != 0) held_ = 0;
  cpu_s_ += ThreadCpu() - begun;
}

}  // namespace picket::bench
