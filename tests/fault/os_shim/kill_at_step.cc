// libpicket-kill-at-step.so: kills the process that it is preloaded into before one of its steps. A step is a message
// that it sends, or a change of a mount, a directory or an owner.
//
// The file $PICKET_STEPS_LEFT holds a Counter. The children of the process are left alone.
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

namespace {

// Whoever sets `disarmed` and then finds `left` positive knows that the process survives.
struct Counter {
  int32_t left;  // while it is positive, each step takes one off, and the step that reaches 0 is not done
  int32_t disarmed;
};
Counter* counter;

__attribute__((constructor)) void MapCounter() {
  const char* const path = getenv("PICKET_STEPS_LEFT");
  if (path == nullptr) return;
  const int file = open(path, O_RDWR | O_CLOEXEC);
  void* const mapped = mmap(nullptr, sizeof(Counter), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) abort();
  counter = static_cast<Counter*>(mapped);
  close(file);
  unsetenv("PICKET_STEPS_LEFT");
}

template <class Function, class... Args>
auto Step(const char* name, Args... args) {
  if (counter != nullptr && __atomic_load_n(&counter->left, __ATOMIC_SEQ_CST) > 0 &&
      __atomic_sub_fetch(&counter->left, 1, __ATOMIC_SEQ_CST) == 0 &&
      __atomic_load_n(&counter->disarmed, __ATOMIC_SEQ_CST) == 0) {
    kill(getpid(), SIGKILL);
  }
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name))(args...);
}

}  // namespace

#define STEP(name, ...) Step<decltype(name)>(#name, __VA_ARGS__)

extern "C" {
ssize_t send(int fd, const void* bytes, size_t size, int flags) { return STEP(send, fd, bytes, size, flags); }
ssize_t sendmsg(int fd, const msghdr* message, int flags) { return STEP(sendmsg, fd, message, flags); }
int mount(const char* from, const char* to, const char* type, unsigned long flags, const void* data) noexcept {
  return STEP(mount, from, to, type, flags, data);
}
int umount2(const char* path, int flags) noexcept { return STEP(umount2, path, flags); }
int mkdir(const char* path, mode_t mode) noexcept { return STEP(mkdir, path, mode); }
int rmdir(const char* path) noexcept { return STEP(rmdir, path); }
int chmod(const char* path, mode_t mode) noexcept { return STEP(chmod, path, mode); }
int chown(const char* path, uid_t owner, gid_t group) noexcept { return STEP(chown, path, owner, group); }
}
