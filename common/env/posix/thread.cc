#include "common/env/posix/thread.h"

#include <pthread.h>
#include <signal.h>

namespace picket::posix {

std::thread StartThread(Fn run, const std::string& name) {
  sigset_t blocked;
  sigfillset(&blocked);
  for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) sigdelset(&blocked, fault);
  struct RestoredMask {  // also when the thread cannot be started
    sigset_t before;
    ~RestoredMask() { pthread_sigmask(SIG_SETMASK, &before, nullptr); }
  } mask{};
  pthread_sigmask(SIG_SETMASK, &blocked, &mask.before);
  std::thread thread(std::move(run));
  if (!name.empty()) pthread_setname_np(thread.native_handle(), name.substr(0, 15).c_str());
  return thread;
}

}  // namespace picket::posix
