// libpicket-failpoints.so: file operations of the process it is preloaded into fail by rule.
//
//   LD_PRELOAD=…/libpicket-failpoints.so PICKET_FAILPOINTS=FILE picket-chunkserver …
//
// FILE holds the rules (rules.h) and is looked at again when it has changed, at most every 50 ms; without one nothing
// fails. Several processes may share it. Each hit is a line in FILE.hits:
//
//   <wall time, ms since 1970> <pid> <program> <line of the rule> <call number of the rule> <op> <action> <path>
//
// at most 10,000 per process. A rule that cannot be read is a line `error …` there and on standard error.
//
// Calls are made by system call, so nothing here depends on the order in which libraries start; 64-bit Linux only.
// Only paths count: sockets and pipes pass by. Memory-mapped reads are not seen, and sync_file_range, which only
// starts writing, makes nothing durable.
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "rules.h"

namespace picket::failpoints {
namespace {

constexpr uint64_t kLookMs = 50;
constexpr uint64_t kHitLinesMax = 10'000;
constexpr size_t kRulesFileMax = 64 << 10;

pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;  // everything below
Rules rules;
struct timespec rules_mtime;
uint64_t looked_ms;
uint64_t hit_lines;

// A call made in here, also by a signal handler that came in between, is nobody's.
__attribute__((tls_model("initial-exec"))) thread_local bool inside;

uint64_t ClockMs(clockid_t clock) {
  struct timespec now;
  syscall(SYS_clock_gettime, clock, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1000 + static_cast<uint64_t>(now.tv_nsec) / 1'000'000;
}

const char* RulesPath() {
  static const char* const path = getenv("PICKET_FAILPOINTS");
  return path;
}

void HitLine(const char* line, int size) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s.hits", RulesPath());
  const long fd = syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (fd < 0) return;
  syscall(SYS_write, fd, line, static_cast<size_t>(size));
  syscall(SYS_close, fd);
}

void Complain(int line, const char* what) {
  char text[PATH_MAX + 256];
  const int size = snprintf(text, sizeof text, "error %s:%d: %s; left out\n", RulesPath(), line, what);
  HitLine(text, size);
  syscall(SYS_write, STDERR_FILENO, text, static_cast<size_t>(size));
}

void ReadRules(const char* path) {
  static char text[kRulesFileMax];
  size_t size = 0;
  const long fd = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
  if (fd >= 0) {
    long n;
    while (size < sizeof text - 1 && (n = syscall(SYS_read, fd, text + size, sizeof text - 1 - size)) > 0) {
      size += static_cast<size_t>(n);
    }
    syscall(SYS_close, fd);
  }
  text[size] = 0;
  rules.Parse(text, Complain);
}

void LookAgain() {
  const uint64_t now = ClockMs(CLOCK_MONOTONIC);
  if (looked_ms != 0 && now - looked_ms < kLookMs) return;
  looked_ms = now;
  struct stat st = {};
  syscall(SYS_newfstatat, AT_FDCWD, RulesPath(), &st, 0);
  if (st.st_mtim.tv_sec == rules_mtime.tv_sec && st.st_mtim.tv_nsec == rules_mtime.tv_nsec) return;
  rules_mtime = st.st_mtim;
  ReadRules(RulesPath());
}

void WriteHits(const Verdict& verdict, Op op, const char* path) {
  for (size_t i = 0; i < verdict.hit_count && hit_lines < kHitLinesMax; ++i, ++hit_lines) {
    const Verdict::Hit& hit = verdict.hits[i];
    char line[PATH_MAX + 256];
    const int size =
        snprintf(line, sizeof line, "%llu %d %s %d %llu %s %s %s\n",
                 static_cast<unsigned long long>(ClockMs(CLOCK_REALTIME)), getpid(), program_invocation_short_name,
                 hit.line, static_cast<unsigned long long>(hit.number), Name(op), Name(hit.action), path);
    HitLine(line, size);
  }
}

[[noreturn]] void Die() {
  for (;;) syscall(SYS_kill, getpid(), SIGKILL);
}

void Wait(uint64_t ms) {
  struct timespec left = {static_cast<time_t>(ms / 1000), static_cast<long>(ms % 1000) * 1'000'000};
  while (syscall(SYS_nanosleep, &left, &left) != 0 && errno == EINTR) {
  }
}

// This thread's call has RWF_NOWAIT. A slow disk does not delay such a call: it fails.
__attribute__((tls_model("initial-exec"))) thread_local bool no_wait;

// The verdict on one call; made while nobody else is in here, waited for outside.
Verdict Judge(Op op, const char* path, const char* other_path = nullptr) {
  pthread_mutex_lock(&mutex);
  inside = true;
  LookAgain();
  Verdict verdict = rules.Judge(op, path, other_path);
  WriteHits(verdict, op, path);
  inside = false;
  pthread_mutex_unlock(&mutex);
  if (verdict.delay_ms != 0 && no_wait) verdict.action = Action::kEagain;
  if (verdict.delay_ms != 0 && !no_wait) Wait(verdict.delay_ms);
  if (verdict.action == Action::kKill) Die();
  return verdict;
}

bool Off() { return inside || RulesPath() == nullptr; }

bool PathOf(int fd, char (&path)[PATH_MAX]) {
  char link[32];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  const long size = syscall(SYS_readlinkat, AT_FDCWD, link, path, sizeof path - 1);
  if (size <= 0 || path[0] != '/') return false;
  path[size] = 0;
  constexpr char kDeleted[] = " (deleted)";
  constexpr size_t kDeletedSize = sizeof kDeleted - 1;
  const size_t length = static_cast<size_t>(size);
  if (length > kDeletedSize && strcmp(path + length - kDeletedSize, kDeleted) == 0) path[length - kDeletedSize] = 0;
  return true;
}

void Absolute(int dir, const char* path, char (&into)[PATH_MAX]) {
  if (path[0] == '/') {
    snprintf(into, sizeof into, "%s", path);
    return;
  }
  char base[PATH_MAX] = "";
  if (dir != AT_FDCWD) {
    if (!PathOf(dir, base)) base[0] = 0;
  } else if (syscall(SYS_getcwd, base, sizeof base) <= 0) {
    base[0] = 0;
  }
  if (snprintf(into, sizeof into, "%s/%s", base, path) < 0) into[0] = 0;
}

// The action that this thread's last OnFd, OnPath or OnWrite met, for those that change a result instead of failing.
__attribute__((tls_model("initial-exec"))) thread_local Action met;

Action TakeMet() {
  const Action action = met;
  met = Action::kNone;
  return action;
}

// errno of a call that fails, or 0.
int Failure(const Verdict& verdict) {
  met = verdict.action;
  switch (verdict.action) {
    case Action::kEio:
      return EIO;
    case Action::kEnospc:
      return ENOSPC;
    case Action::kEdquot:
      return EDQUOT;
    case Action::kErofs:
      return EROFS;
    case Action::kEacces:
      return EACCES;
    case Action::kEmfile:
      return EMFILE;
    case Action::kEnfile:
      return ENFILE;
    case Action::kEnomem:
      return ENOMEM;
    case Action::kEagain:
      return EAGAIN;
    case Action::kEintr:
      return EINTR;
    case Action::kTorn:
      Die();
    default:
      return 0;
  }
}

template <typename R>
R Fail(int error) {
  errno = error;
  return static_cast<R>(-1);
}

// `errno` survives what is done here on the way to a call that succeeds.
struct KeepErrno {
  const int before = errno;
  ~KeepErrno() { errno = before; }
};

int OnFd(Op op, int fd) {
  if (Off()) return 0;
  KeepErrno keep;
  char path[PATH_MAX];
  return PathOf(fd, path) ? Failure(Judge(op, path)) : 0;
}

int OnPath(Op op, int dir, const char* name) {
  if (Off()) return 0;
  KeepErrno keep;
  char path[PATH_MAX];
  Absolute(dir, name, path);
  return Failure(Judge(op, path));
}

int OnRename(int from_dir, const char* from, int to_dir, const char* to) {
  if (Off()) return 0;
  KeepErrno keep;
  char from_path[PATH_MAX], to_path[PATH_MAX];
  Absolute(from_dir, from, from_path);
  Absolute(to_dir, to, to_path);
  return Failure(Judge(Op::kRename, from_path, to_path));
}

// A write of `size` bytes, of which `prefix(n)` writes the first n.
template <typename Prefix>
int OnWrite(int fd, size_t size, Prefix prefix) {
  if (Off()) return 0;
  KeepErrno keep;
  char path[PATH_MAX];
  if (!PathOf(fd, path)) return 0;
  const Verdict verdict = Judge(Op::kWrite, path);
  if (verdict.action == Action::kTorn) {
    if (size != 0) prefix(verdict.random % size);
    Die();
  }
  return Failure(verdict);
}

// `offset` < 0: at the file's position.
void WritePrefix(int fd, const struct iovec* pieces, int count, off_t offset, size_t size) {
  for (int i = 0; i < count && size > 0; ++i) {
    const size_t part = pieces[i].iov_len < size ? pieces[i].iov_len : size;
    if (offset >= 0) {
      syscall(SYS_pwrite64, fd, pieces[i].iov_base, part, offset);
      offset += static_cast<off_t>(part);
    } else {
      syscall(SYS_write, fd, pieces[i].iov_base, part);
    }
    size -= part;
  }
}

size_t Total(const struct iovec* pieces, int count) {
  size_t total = 0;
  for (int i = 0; i < count; ++i) total += pieces[i].iov_len;
  return total;
}

int OnWritePieces(int fd, const struct iovec* pieces, int count, off_t offset) {
  return OnWrite(fd, Total(pieces, count), [=](size_t size) { WritePrefix(fd, pieces, count, offset, size); });
}

int OnWriteBytes(int fd, const void* data, size_t size, off_t offset) {
  const struct iovec piece = {const_cast<void*>(data), size};
  return OnWrite(fd, size, [=](size_t prefix) { WritePrefix(fd, &piece, 1, offset, prefix); });
}

int Open(int dir, const char* path, int flags, mode_t mode) {
  if (const int error = OnPath(Op::kOpen, dir, path)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_openat, dir, path, flags, mode));
}

mode_t ModeOf(int flags, va_list args) { return (flags & (O_CREAT | __O_TMPFILE)) ? va_arg(args, mode_t) : 0; }

}  // namespace
}  // namespace picket::failpoints

using namespace picket::failpoints;

#define PICKET_EXPORT extern "C" __attribute__((visibility("default")))
#define PICKET_ALIAS(name) PICKET_EXPORT __attribute__((alias(#name)))

// Opening.

PICKET_EXPORT int open(const char* path, int flags, ...) {
  va_list args;
  va_start(args, flags);
  const mode_t mode = ModeOf(flags, args);
  va_end(args);
  return Open(AT_FDCWD, path, flags, mode);
}

PICKET_EXPORT int openat(int dir, const char* path, int flags, ...) {
  va_list args;
  va_start(args, flags);
  const mode_t mode = ModeOf(flags, args);
  va_end(args);
  return Open(dir, path, flags, mode);
}

PICKET_EXPORT int __open_2(const char* path, int flags) { return Open(AT_FDCWD, path, flags, 0); }
PICKET_EXPORT int __openat_2(int dir, const char* path, int flags) { return Open(dir, path, flags, 0); }
PICKET_EXPORT int creat(const char* path, mode_t mode) {
  return Open(AT_FDCWD, path, O_CREAT | O_WRONLY | O_TRUNC, mode);
}
PICKET_ALIAS(open) int open64(const char* path, int flags, ...);
PICKET_ALIAS(openat) int openat64(int dir, const char* path, int flags, ...);
PICKET_ALIAS(__open_2) int __open64_2(const char* path, int flags);
PICKET_ALIAS(__openat_2) int __openat64_2(int dir, const char* path, int flags);
PICKET_ALIAS(creat) int creat64(const char* path, mode_t mode);

// Writing.

PICKET_EXPORT ssize_t write(int fd, const void* data, size_t size) {
  if (const int error = OnWriteBytes(fd, data, size, -1)) return Fail<ssize_t>(error);
  return syscall(SYS_write, fd, data, size);
}

PICKET_EXPORT ssize_t pwrite(int fd, const void* data, size_t size, off_t offset) {
  TakeMet();
  if (const int error = OnWriteBytes(fd, data, size, offset)) return Fail<ssize_t>(error);
  const Action action = TakeMet();
  if (action == Action::kZero) return 0;
  if (action == Action::kShort) size -= size / 2;
  return syscall(SYS_pwrite64, fd, data, size, offset);
}

PICKET_EXPORT ssize_t writev(int fd, const struct iovec* pieces, int count) {
  if (const int error = OnWritePieces(fd, pieces, count, -1)) return Fail<ssize_t>(error);
  return syscall(SYS_writev, fd, pieces, count);
}

PICKET_EXPORT ssize_t pwritev(int fd, const struct iovec* pieces, int count, off_t offset) {
  if (const int error = OnWritePieces(fd, pieces, count, offset)) return Fail<ssize_t>(error);
  return syscall(SYS_pwritev, fd, pieces, count, offset, 0);
}

PICKET_EXPORT ssize_t pwritev2(int fd, const struct iovec* pieces, int count, off_t offset, int flags) {
  if (const int error = OnWritePieces(fd, pieces, count, offset)) return Fail<ssize_t>(error);
  return syscall(SYS_pwritev2, fd, pieces, count, offset, 0, flags);
}

PICKET_EXPORT int ftruncate(int fd, off_t size) noexcept {
  if (const int error = OnFd(Op::kWrite, fd)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_ftruncate, fd, size));
}

PICKET_ALIAS(pwrite) ssize_t pwrite64(int fd, const void* data, size_t size, off_t offset);
PICKET_ALIAS(pwritev) ssize_t pwritev64(int fd, const struct iovec* pieces, int count, off_t offset);
PICKET_ALIAS(pwritev2) ssize_t pwritev64v2(int fd, const struct iovec* pieces, int count, off_t offset, int flags);
PICKET_ALIAS(ftruncate) int ftruncate64(int fd, off_t size) noexcept;

// Reading.

PICKET_EXPORT ssize_t read(int fd, void* into, size_t size) {
  if (const int error = OnFd(Op::kRead, fd)) return Fail<ssize_t>(error);
  return syscall(SYS_read, fd, into, size);
}

PICKET_EXPORT ssize_t pread(int fd, void* into, size_t size, off_t offset) {
  if (const int error = OnFd(Op::kRead, fd)) return Fail<ssize_t>(error);
  return syscall(SYS_pread64, fd, into, size, offset);
}

PICKET_EXPORT ssize_t readv(int fd, const struct iovec* pieces, int count) {
  if (const int error = OnFd(Op::kRead, fd)) return Fail<ssize_t>(error);
  return syscall(SYS_readv, fd, pieces, count);
}

PICKET_EXPORT ssize_t preadv(int fd, const struct iovec* pieces, int count, off_t offset) {
  if (const int error = OnFd(Op::kRead, fd)) return Fail<ssize_t>(error);
  return syscall(SYS_preadv, fd, pieces, count, offset, 0);
}

PICKET_EXPORT ssize_t preadv2(int fd, const struct iovec* pieces, int count, off_t offset, int flags) {
  TakeMet();
  no_wait = (flags & RWF_NOWAIT) != 0;
  const int error = OnFd(Op::kRead, fd);
  no_wait = false;
  if (error != 0) return Fail<ssize_t>(error);
  const Action action = TakeMet();
  if (action == Action::kZero && (flags & RWF_NOWAIT)) return 0;
  if (action == Action::kShort && count > 0) {
    const struct iovec half = {pieces[0].iov_base, pieces[0].iov_len - pieces[0].iov_len / 2};
    return syscall(SYS_preadv2, fd, &half, 1, offset, 0, flags);
  }
  return syscall(SYS_preadv2, fd, pieces, count, offset, 0, flags);
}

PICKET_EXPORT ssize_t sendfile(int to, int from, off_t* offset, size_t size) noexcept {
  if (const int error = OnFd(Op::kRead, from)) return Fail<ssize_t>(error);
  return syscall(SYS_sendfile, to, from, offset, size);
}

// Only a file is read at an offset.
PICKET_EXPORT ssize_t splice(int from, loff_t* from_offset, int to, loff_t* to_offset, size_t size, unsigned flags) {
  if (const int error = from_offset != nullptr ? OnFd(Op::kRead, from) : 0) return Fail<ssize_t>(error);
  return syscall(SYS_splice, from, from_offset, to, to_offset, size, flags);
}

PICKET_EXPORT ssize_t __read_chk(int fd, void* into, size_t size, size_t room) {
  if (size > room) abort();
  return read(fd, into, size);
}

PICKET_EXPORT ssize_t __pread_chk(int fd, void* into, size_t size, off_t offset, size_t room) {
  if (size > room) abort();
  return pread(fd, into, size, offset);
}

PICKET_ALIAS(pread) ssize_t pread64(int fd, void* into, size_t size, off_t offset);
PICKET_ALIAS(preadv) ssize_t preadv64(int fd, const struct iovec* pieces, int count, off_t offset);
PICKET_ALIAS(preadv2) ssize_t preadv64v2(int fd, const struct iovec* pieces, int count, off_t offset, int flags);
PICKET_ALIAS(sendfile) ssize_t sendfile64(int to, int from, off_t* offset, size_t size) noexcept;
PICKET_ALIAS(__pread_chk) ssize_t __pread64_chk(int fd, void* into, size_t size, off_t offset, size_t room);

// Making durable.

PICKET_EXPORT int fsync(int fd) {
  if (const int error = OnFd(Op::kFsync, fd)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_fsync, fd));
}

PICKET_EXPORT int fdatasync(int fd) {
  if (const int error = OnFd(Op::kFsync, fd)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_fdatasync, fd));
}

PICKET_EXPORT int syncfs(int fd) noexcept {
  if (const int error = OnFd(Op::kFsync, fd)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_syncfs, fd));
}

// Space and names.

PICKET_EXPORT int statvfs(const char* path, struct statvfs* out) noexcept {
  TakeMet();
  const int error = OnPath(Op::kStatfs, AT_FDCWD, path);
  const Action action = TakeMet();
  if (error != 0 && action != Action::kErofs) return Fail<int>(error);
  struct statfs in;
  if (syscall(SYS_statfs, path, &in) != 0) return -1;
  *out = {};
  out->f_bsize = static_cast<unsigned long>(in.f_bsize);
  out->f_frsize = static_cast<unsigned long>(in.f_frsize != 0 ? in.f_frsize : in.f_bsize);
  out->f_blocks = in.f_blocks;
  out->f_bfree = in.f_bfree;
  out->f_bavail = in.f_bavail;
  out->f_files = action == Action::kNoInodes && in.f_files == 0 ? 1000 : in.f_files;
  out->f_ffree = out->f_favail = action == Action::kNoInodes ? 0 : in.f_ffree;
  out->f_flag = static_cast<unsigned long>(in.f_flags) | (action == Action::kErofs ? ST_RDONLY : 0);
  out->f_namemax = static_cast<unsigned long>(in.f_namelen);
  return 0;
}

PICKET_EXPORT int fallocate(int fd, int mode, off_t offset, off_t size) {
  if (const int error = OnFd(Op::kFallocate, fd)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_fallocate, fd, mode, offset, size));
}

// Returns the error, unlike the others; without the C library's fallback for file systems that cannot.
PICKET_EXPORT int posix_fallocate(int fd, off_t offset, off_t size) {
  if (const int error = OnFd(Op::kFallocate, fd)) return error;
  KeepErrno keep;
  return syscall(SYS_fallocate, fd, 0, offset, size) == 0 ? 0 : errno;
}

PICKET_ALIAS(fallocate) int fallocate64(int fd, int mode, off_t offset, off_t size);
PICKET_ALIAS(posix_fallocate) int posix_fallocate64(int fd, off_t offset, off_t size);

PICKET_EXPORT int rename(const char* from, const char* to) noexcept {
  if (const int error = OnRename(AT_FDCWD, from, AT_FDCWD, to)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0));
}

PICKET_EXPORT int renameat(int from_dir, const char* from, int to_dir, const char* to) noexcept {
  if (const int error = OnRename(from_dir, from, to_dir, to)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_renameat2, from_dir, from, to_dir, to, 0));
}

PICKET_EXPORT int renameat2(int from_dir, const char* from, int to_dir, const char* to, unsigned flags) noexcept {
  if (const int error = OnRename(from_dir, from, to_dir, to)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_renameat2, from_dir, from, to_dir, to, flags));
}

PICKET_EXPORT int unlink(const char* path) noexcept {
  if (const int error = OnPath(Op::kUnlink, AT_FDCWD, path)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_unlinkat, AT_FDCWD, path, 0));
}

PICKET_EXPORT int unlinkat(int dir, const char* path, int flags) noexcept {
  if (const int error = OnPath(Op::kUnlink, dir, path)) return Fail<int>(error);
  return static_cast<int>(syscall(SYS_unlinkat, dir, path, flags));
}
