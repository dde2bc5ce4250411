// An emulated disk that does one thing at a time. The file in SLOW_DISK has its settings and counters.
//
// With -DLAUNCHER it is a program that runs its arguments and delays their syncs. It uses seccomp, because programs in
// Go bypass the C library. Otherwise it is a library for LD_PRELOAD, which delays reads of uncached pages.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static struct {
  _Atomic long read_us, sync_us, reads, syncs, free_at_us;
}* disk;

__attribute__((constructor)) static void Attach(void) {
  const char* path = getenv("SLOW_DISK");
  const int fd = open(path ? path : "", O_RDWR);
  disk = mmap(NULL, sizeof *disk, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (disk == MAP_FAILED) err(1, "SLOW_DISK");
  close(fd);
}

// Returns when the disk has finished its earlier work, and then spent that long.
static void Occupy(long us) {
  if (us == 0) return;
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  const long now = time.tv_sec * 1000000 + time.tv_nsec / 1000;
  long free_at = disk->free_at_us, end;
  do {
    end = (free_at > now ? free_at : now) + us;
  } while (!atomic_compare_exchange_weak(&disk->free_at_us, &free_at, end));
  time = (struct timespec){end / 1000000, end % 1000000 * 1000};
  while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL) == EINTR) continue;
}

#ifdef LAUNCHER

// A file that is opened with O_DSYNC or O_SYNC counts as one sync, however often it is written.
static int InterceptSyncs(void) {
  struct sock_filter filter[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 5, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 4, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_syncfs, 3, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_openat, 0, 3),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[2])),
      BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, O_DSYNC, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  const struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                      SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, &program);
}

int main(int argc, char** argv) {
  if (argc < 2) errx(2, "usage: slow-syncs PROGRAM [ARGUMENT...]");
  const int listener = InterceptSyncs();
  if (listener < 0) err(1, "seccomp, which needs Linux 5.19");
  const pid_t program = getpid(), supervisor = fork();
  if (supervisor < 0) err(1, "fork");
  if (supervisor > 0) {
    execvp(argv[1], argv + 1);
    err(1, "%s", argv[1]);
  }
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  while (getppid() == program) {
    struct seccomp_notif call = {0};
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) continue;
    ++disk->syncs;
    Occupy(disk->sync_us);
    struct seccomp_notif_resp reply = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
  }
}

#else

static int IsCached(int fd, off_t offset) {
  unsigned char resident = 1;
  void* const page = mmap(NULL, 1, PROT_NONE, MAP_SHARED, fd, offset - offset % getpagesize());
  if (page == MAP_FAILED) return 1;
  mincore(page, 1, &resident);
  munmap(page, 1);
  return resident & 1;
}

static int NeedsDisk(int fd, size_t size, off_t offset) {
  struct stat file;
  if (!disk || disk->read_us == 0 || size == 0 || fstat(fd, &file) != 0 || offset >= file.st_size) return 0;
  const off_t end = offset + (off_t)size < file.st_size ? offset + (off_t)size : file.st_size;
  return !IsCached(fd, offset) || !IsCached(fd, end - 1);
}

// The kernel's read-ahead would load all of a benchmark's small files, which it cannot do with real ones.
static void Seek(int fd) {
  ++disk->reads;
  Occupy(disk->read_us);
  posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
}

ssize_t pread(int fd, void* into, size_t size, off_t offset) {
  if (NeedsDisk(fd, size, offset)) Seek(fd);
  return syscall(SYS_pread64, fd, into, size, offset);
}

ssize_t preadv2(int fd, const struct iovec* pieces, int count, off_t offset, int flags) {
  if (count > 0 && NeedsDisk(fd, pieces->iov_len, offset)) {
    if (flags & RWF_NOWAIT) {
      errno = EAGAIN;
      return -1;
    }
    Seek(fd);
  }
  return syscall(SYS_preadv2, fd, pieces, count, offset, 0, flags);
}

ssize_t pread64(int, void*, size_t, off64_t) __attribute__((alias("pread")));
ssize_t preadv64v2(int, const struct iovec*, int, off64_t, int) __attribute__((alias("preadv2")));

#endif
