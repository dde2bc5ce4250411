// The clock of leases and locks. Unlike std::chrono::steady_clock it goes on counting while the machine is suspended,
// as the clock of the server that granted the lease does (clock_gettime(2), CLOCK_BOOTTIME).
#pragma once

#include <chrono>
#include <ctime>

namespace picket::posix {

struct BootClock {
  using duration = std::chrono::nanoseconds;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<BootClock>;
  static constexpr bool is_steady = true;

  static time_point now() noexcept {
    timespec time{};
    ::clock_gettime(CLOCK_BOOTTIME, &time);
    return time_point(std::chrono::seconds(time.tv_sec) + duration(time.tv_nsec));
  }
};

}  // namespace picket::posix
