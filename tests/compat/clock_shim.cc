// Preloaded into programs to move their wall clock by $CLOCK_SHIM_SECONDS. It needs nothing but libc, so it also works
// under the sanitizers.
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>

extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
  if (syscall(SYS_clock_gettime, clock, now) != 0) return -1;
  const char* const seconds = clock == CLOCK_REALTIME ? getenv("CLOCK_SHIM_SECONDS") : nullptr;
  if (seconds != nullptr) now->tv_sec += strtol(seconds, nullptr, 10);
  return 0;
}

extern "C" time_t time(time_t* out) noexcept {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  if (out != nullptr) *out = now.tv_sec;
  return now.tv_sec;
}
