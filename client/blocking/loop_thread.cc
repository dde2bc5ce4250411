#include "client/blocking/loop_thread.h"

#include <pthread.h>

#include <atomic>

#include "client/core/credentials/credential_keeper.h"
#include "common/base/check.h"
#include "common/env/posix/thread.h"
#include "common/rpc/known_masters.h"

namespace picket::client {
namespace {

PosixOptions EnvironmentOptions(size_t io_threads) {
  PosixOptions options;
  options.io_threads = io_threads;
  options.name = "picket client";
  options.log_level = LogLevel::kError;  // what a caller should hear is in its results
  return options;
}

// How many processes there are from the first one with a client to this one. To ask the system at each call would take
// as long as to send it.
std::atomic<uint32_t> forks = 0;

// The last call may have learned the list, for example while it waited for a fail-over.
Task<Status> AwaitStoredMasters(Env* env) {
  if (env->known_masters() != nullptr) co_await env->known_masters()->Flush();
  co_return Status();
}

}  // namespace

uint32_t LoopThread::Process() {
  static const int watched = ::pthread_atfork(nullptr, nullptr, [] { forks.fetch_add(1, std::memory_order_relaxed); });
  PICKET_CHECK(watched == 0);
  return forks.load(std::memory_order_relaxed);
}

LoopThread::LoopThread(FileSystemOptions options, WaitMonitor::Report on_wait, size_t io_threads)
    : env_(EnvironmentOptions(io_threads)), files_(env_, std::move(options)) {
  if (on_wait) {
    monitor_ = std::make_unique<WaitMonitor>(&env_, files_.options().master, std::move(on_wait));
    env_.set_call_observer(monitor_.get());
  }
  thread_ = posix::StartThread([this] { Serve(); });
}

LoopThread::~LoopThread() {
  (void)RunAhead<Status>([](FileSystem& files) { return AwaitStoredMasters(&files.env()); });
  lead_.Stop();
  env_.RequestStop();
  thread_.join();
  env_.TearDown();
}

CredentialKeeper* LoopThread::MakeKeeper(const CredentialOptions& options) {
  keeper_ = std::make_unique<CredentialKeeper>(env_, files_.options().master, options);
  return keeper_.get();
}

void LoopThread::CheckProcess() {
  if (forked()) env_.Fatal("a Client was used after fork(): the child process needs one of its own");
}

void LoopThread::Serve() {
  while (lead_.Await()) {
    served_ = false;
    do {
      if (!env_.RunOnce(Nanos::max())) return;
      WakeAnswered();
    } while (!served_ || !env_.loop().idle() || ahead() || !lead_.TryFree());
  }
}

void LoopThread::WakeAnswered() {
  posix::Wake::Set(answered_);
  answered_.clear();
}

// A caller that is cancelled ends between its calls: the loop is not its own.
LoopThread::Leading::Leading(LoopThread* thread) : thread_(thread), running_(&thread->env_.loop()) {
  pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state_);
}

LoopThread::Leading::~Leading() {
  thread_->WakeAnswered();
  const bool busy = !thread_->env_.loop().idle() || thread_->ahead();
  running_.reset();
  thread_->lead_.Leave(busy);
  pthread_setcancelstate(cancel_state_, nullptr);
}

}  // namespace picket::client
