// Preloaded by fault tests: answers of the C library that a test machine does not give on request.
// Files in the directory $OS_SHIM_DIR control it while the program runs. No name reaches a real name service.
#include <dlfcn.h>
#include <fcntl.h>
#include <grp.h>
#include <netdb.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>

namespace {

int OpenControlFile(const char* name, int flags) {
  const char* const dir = getenv("OS_SHIM_DIR");
  if (dir == nullptr) return -1;
  char path[4096];
  snprintf(path, sizeof path, "%s/%s", dir, name);
  return open(path, flags | O_CLOEXEC, 0600);
}

// The number in a control file; 0 without the file.
long Setting(const char* name) {
  const int error = errno;
  char text[32] = {};
  if (const int fd = OpenControlFile(name, O_RDONLY); fd >= 0) {
    if (read(fd, text, sizeof text - 1) < 0) text[0] = '\0';
    close(fd);
  }
  errno = error;
  return strtol(text, nullptr, 10);
}

// Appends one byte to a file, for the test to count.
void Count(const char* name) {
  const int fd = OpenControlFile(name, O_WRONLY | O_CREAT | O_APPEND);
  if (fd < 0 || write(fd, ".", 1) != 1) abort();
  close(fd);
}

int NumericAddress(const char* host, const char* service, const addrinfo* hints, addrinfo** found) {
  addrinfo numeric = hints != nullptr ? *hints : addrinfo{};
  numeric.ai_flags = AI_NUMERICHOST;
  return reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"))(host, service, &numeric, found);
}

// glibc's freeaddrinfo frees node by node, so lists can be joined.
int TwoAddresses(const char* first, const char* second, const char* service, const addrinfo* hints, addrinfo** found) {
  if (const int status = NumericAddress(first, service, hints, found); status != 0) return status;
  addrinfo* last = *found;
  while (last->ai_next != nullptr) last = last->ai_next;
  return NumericAddress(second, service, hints, &last->ai_next);
}

// An entry as large as that of a group of 4,000 members, from a name service that is interrupted once.
int LargeEntry(const char* name, char* buffer, size_t size, bool* interrupted) {
  *interrupted = !*interrupted;
  if (*interrupted) return EINTR;
  if (size < size_t{4000} * 40) return ERANGE;
  snprintf(buffer, size, "%s", name);
  return 0;
}

}  // namespace

extern "C" {

int getaddrinfo(const char* host, const char* service, const addrinfo* hints, addrinfo** found) {
  const auto is = [host](const char* name) { return host != nullptr && strcmp(host, name) == 0; };
  if (is("two.test")) return TwoAddresses("127.0.0.2", "127.0.0.3", service, hints, found);
  if (is("slow.test")) {
    Count("slow_lookups");
    sleep(300);
  }
  return NumericAddress(host, service, hints, found);
}

int getgrgid_r(gid_t id, group* entry, char* buffer, size_t size, group** found) {
  static bool interrupted = false;
  *found = nullptr;
  if (const int error = LargeEntry("large-group", buffer, size, &interrupted); error != 0) return error;
  static char* no_members[] = {nullptr};
  *entry = group{buffer, buffer, id, no_members};
  *found = entry;
  return 0;
}

int getpwuid_r(uid_t id, passwd* entry, char* buffer, size_t size, passwd** found) {
  static bool interrupted = false;
  *found = nullptr;
  if (const int error = LargeEntry("large-user", buffer, size, &interrupted); error != 0) return error;
  *entry = passwd{buffer, buffer, id, 0, buffer, buffer, buffer};
  *found = entry;
  return 0;
}

int accept4(int fd, sockaddr* address, socklen_t* size, int flags) {
  if (const long error = Setting("accept_errno"); error != 0) {
    Count("failed_accepts");
    errno = static_cast<int>(error);
    return -1;
  }
  return static_cast<int>(syscall(SYS_accept4, fd, address, size, flags));
}

// A suspend: only the boot clock has moved on. With $OS_SHIM_BUSY, the process seems to use a whole core.
int clock_gettime(clockid_t clock, timespec* time) noexcept {
  if (clock == CLOCK_PROCESS_CPUTIME_ID && getenv("OS_SHIM_BUSY") != nullptr) clock = CLOCK_BOOTTIME;
  const int status = static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  if (status == 0 && clock == CLOCK_BOOTTIME) time->tv_sec += Setting("suspended_s");
  return status;
}

}  // extern "C"
