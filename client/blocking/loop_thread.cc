#include "client/blocking/loop_thread.h"

#include <pthread.h>

#include "client/core/credentials/credential_keeper.h"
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

// The last call may have learned the list, for example while it waited for a fail-over.
Task<Status> AwaitStoredMasters(Env* env) {
  if (env->known_masters() != nullptr) co_await env->known_masters()->Flush();
  co_return Status();
}

}  // namespace

LoopThread::LoopThread(FileSystemOptions options, WaitMonitor::Report on_wait, size_t io_threads)
    : env_(EnvironmentOptions(io_threads)), files_(env_, std::move(options)) {
  if (on_wait) {
    monitor_ = std::make_unique<WaitMonitor>(&env_, files_.options().master, std::move(on_wait));
    env_.set_call_observer(monitor_.get());
  }
  thread_ = posix::StartThread([this] {
    Serve();
    TearDown();
  });
  AddLoopToProcess(this);
}

LoopThread::~LoopThread() {
  Finish();
  RemoveLoopFromProcess(this);
  env_.loop().Kill([] {});  // destroys what was disposed of after a Stop
}

void LoopThread::Delete(LoopThread* loop) {
  if (loop->forked()) return loop->successor_.Reset();
  loop->Finish();  // without a pass, because it waits for turns
  if (const posix::ForkGate::Pass pass; pass) delete loop;
}

void LoopThread::Finish() {
  (void)RunAhead<Status>([](FileSystem& files) { return AwaitStoredMasters(&files.env()); });
  RequestStop();
  lead_.Stop();
  Join();
}

void LoopThread::Stop() {
  if (forked()) {
    stopping_ = true;
    if (LoopThread* const next = successor_.get()) next->Stop();
    return;
  }
  RequestStop();
  Join();
}

void LoopThread::RequestStop() {
  const std::lock_guard lock(waiters_mutex_);
  if (stopping_.exchange(true)) return;
  env_.RequestStop();
  lead_.Follow();  // never served, so the loop's own thread gets the lead and keeps it
}

void LoopThread::Join() {
  const std::lock_guard lock(join_mutex_);
  if (thread_.joinable()) thread_.join();
}

void LoopThread::JoinBefore(Mono deadline) {
  constexpr Nanos kPollPeriod = 100us;
  while (!torn_down_ && posix::Loop::Now() < deadline) std::this_thread::sleep_for(kPollPeriod);
  if (torn_down_) Join();
}

void LoopThread::TearDown() {
  RequestStop();  // waits for a running one, which would interrupt the teardown
  WakeAnswered();
  if (const posix::ForkGate::Pass pass; pass) env_.TearDown();
  const std::lock_guard lock(waiters_mutex_);
  torn_down_ = true;
  posix::Wake::Set(waiters_);
}

void LoopThread::Await(posix::Wake* wake) {
  std::unique_lock lock(waiters_mutex_);
  if (torn_down_) return;
  waiters_.push_back(wake);
  lock.unlock();
  wake->Wait();
  lock.lock();
  std::erase(waiters_, wake);
}

LoopThread::Started LoopThread::InThisProcess() {
  if (!forked()) return shared_from_this();
  if (successor_.get() == nullptr) {
    if (stopping_ || !restart_) return Fail(Refusal());
    Started next = restart_();
    if (!next) return next;
    successor_.Offer(std::move(*next));
    if (stopping_) Stop();
  }
  return successor_.get()->InThisProcess();
}

CredentialKeeper* LoopThread::MakeKeeper(const CredentialOptions& options) {
  keeper_ = std::make_unique<CredentialKeeper>(env_, files_.options().master, options);
  return keeper_.get();
}

bool LoopThread::Refuses() {
  if (forked()) return true;
  if (!stopping_) return false;
  posix::Wake never;
  Await(&never);  // a task of an earlier call may still use the caller's memory
  return true;
}

picket::Error LoopThread::Refusal() const {
  if (stopping_) {
    return picket::Error(Code::kUnavailable, "the client was stopped, or its process is exiting")
        .WithNextStep("connect again, and check whether the call has taken effect");
  }
  return picket::Error(Code::kInvalidArgument, "the file or lock was opened before fork() and belongs to the parent")
      .WithNextStep("open it again in the child");
}

bool LoopThread::Turn(Nanos at_most) {
  const posix::ForkGate::Pass pass;
  return pass && env_.RunOnce(at_most);
}

void LoopThread::Serve() {
  while (lead_.Await()) {
    served_ = false;
    do {
      if (!Turn(Nanos::max())) return;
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
