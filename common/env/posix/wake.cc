#include "common/env/posix/wake.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <climits>
#include <ctime>

namespace picket::posix {
namespace {

// Threads sleep in rows, each of which is a futex; a wake-up names seats by their bits. Woken up one by one, each would
// take the processor from who has the others to wake. Of more threads than seats some share one, look, and sleep on.
constexpr uint32_t kRows = 32;
constexpr uint32_t kSeatsInRow = 32;
std::array<std::atomic<uint32_t>, kRows> wakeups;  // of each row, so far

uint32_t OwnSeat() {
  static std::atomic<uint32_t> threads;
  thread_local const uint32_t seat = threads++ % (kRows * kSeatsInRow);
  return seat;
}
uint32_t RowOf(uint32_t seat) { return seat / kSeatsInRow; }
uint32_t BitOf(uint32_t seat) { return 1u << seat % kSeatsInRow; }

// ThreadSanitizer runs a signal's handler only after a raw system call has returned. A wait without a deadline would
// be restarted instead, so a mount would never see SIGTERM. With any deadline, the wait returns EINTR.
constexpr timespec kFarDeadline{.tv_sec = INT_MAX};
constexpr const timespec* kDeadline = __has_feature(thread_sanitizer) ? &kFarDeadline : nullptr;

void Futex(uint32_t row, int operation, uint32_t value, uint32_t bits) {
  ::syscall(SYS_futex, &wakeups[row], operation | FUTEX_PRIVATE_FLAG, value, kDeadline, nullptr, bits);
}

}  // namespace

Wake::Wake() noexcept : seat_(OwnSeat()) {}

void Wake::Set(std::span<Wake* const> all) noexcept {
  if (all.empty()) return;
  std::array<uint32_t, kRows> bits{};
  for (Wake* const one : all) {
    bits[RowOf(one->seat_)] |= BitOf(one->seat_);
    one->set_ = true;
  }
  for (uint32_t row = 0; row < kRows; ++row) {
    if (bits[row] == 0) continue;
    ++wakeups[row];
    Futex(row, FUTEX_WAKE_BITSET, INT_MAX, bits[row]);
  }
}

void Wake::Wait() noexcept {
  const uint32_t row = RowOf(seat_);
  for (uint32_t seen = wakeups[row]; !set_; seen = wakeups[row]) Futex(row, FUTEX_WAIT_BITSET, seen, BitOf(seat_));
}

}  // namespace picket::posix
