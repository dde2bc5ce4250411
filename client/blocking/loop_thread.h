// The coroutines of a Client behind its blocking calls: an environment, a FileSystem on it, and a thread that runs the
// loop whenever no caller does (lead.h). Shared by a Client and its readers and writers; the last one to go ends it.
//
// It belongs to the process that made it. A child that forked off has its sockets and mutation ids, too: calls of both
// would get each other's answers. So calls there fail, and what it destroys sends nothing.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "client/blocking/host_process.h"
#include "client/blocking/lead.h"
#include "client/blocking/successor.h"
#include "client/blocking/wait_monitor.h"
#include "client/core/file_system.h"
#include "client/core/session/pooled_copy.h"
#include "common/env/posix/posix_env.h"
#include "common/env/posix/process/fork_gate.h"
#include "common/env/posix/wake.h"

namespace picket {
class CredentialKeeper;
struct CredentialOptions;
}  // namespace picket

namespace picket::client {

class LoopThread : public std::enable_shared_from_this<LoopThread> {
 public:
  explicit LoopThread(FileSystemOptions options, WaitMonitor::Report on_wait = {}, size_t io_threads = 0);
  // Stops the loop, waits for the thread, takes apart what was suspended.
  // REQUIRES: no caller is inside Run; not called on the loop.
  ~LoopThread();
  LoopThread(const LoopThread&) = delete;
  // Leaks it in a forked child, which lacks the thread and shares the parent's sockets and epoll instance.
  static void Delete(LoopThread* loop);

  // Any thread but one that runs the loop. Calls `make` on the loop, runs the task it returns, blocks until its result.
  // Without a result the loop was stopped or inherited, and none of its tasks will run again; Refusal() says which.
  template <class T, class Make>
  std::optional<T> TryRun(Make make) {
    if (Refuses()) return std::nullopt;
    Answer<T> answer;
    if (!lead_.TakeOrFollow()) return Followed<T>(&answer, std::move(make));
    if (!Led<T>(&answer, make)) Await(&answer.here);
    return std::move(answer.value);
  }
  // The same with Refusal() as the result, or T() if that is no Result.
  template <class T, class Make>
  T Run(Make make) {
    if (std::optional<T> result = TryRun<T>(std::move(make))) return std::move(*result);
    if constexpr (requires { typename T::error_type; }) {
      return Fail(Refusal());
    } else {
      return T();
    }
  }
  // TryRun for a call that leaves work behind, as a write that returns before its bytes are acknowledged: the loop
  // goes on while the caller makes its next bytes.
  template <class T, class Make>
  std::optional<T> RunAhead(Make make) {
    if (Refuses()) return std::nullopt;
    Answer<T> answer;
    lead_.Follow();
    return Followed<T>(&answer, [this, make = std::move(make)](FileSystem& files) mutable {
      ahead_until_ = env_.Now() + kAheadFor;
      return make(files);
    });
  }
  // One of these two for a piece of a stream; `last`: when the one before it was done. A quick caller runs the loop
  // itself: what is under way waits in the sockets meanwhile, and each piece stays in one processor's cache. For a slow
  // one the loop goes on, or its time would be held against the servers.
  template <class T, class Make>
  std::optional<T> RunPiece(std::optional<Mono>* last, Make make) {
    const bool slow = *last && posix::Loop::Now() - **last > kQuickCaller;
    std::optional<T> result = slow ? RunAhead<T>(std::move(make)) : TryRun<T>(std::move(make));
    *last = posix::Loop::Now();
    return result;
  }
  // Any thread. Destroys `object` on the loop, some time.
  template <class T>
  void Dispose(std::unique_ptr<T> object) {
    if (forked()) {
      object.release();
    } else if (lead_.TakeOrFollow()) {
      const Leading leading(this);
      const posix::ForkGate::Pass pass;
      object.reset();
      env_.loop().RunReady();
    } else {
      env_.Post([this, object = std::move(object)]() mutable {
        object.reset();
        lead_.Served();
      });
    }
  }
  // Any thread.
  Buffer Allocate(size_t size) { return forked() ? Buffer::Allocate(size) : env_.Allocate(size); }
  Buffer Copy(std::string_view bytes) { return forked() ? Buffer::Copy(bytes) : PooledCopy(env_, bytes); }
  const FileSystemOptions& options() const { return files_.options(); }
  // At most once, before the first Run. The keeper is used on the loop, and lives as long as this.
  CredentialKeeper* MakeKeeper(const CredentialOptions& options);
  CredentialKeeper* keeper() const { return keeper_.get(); }

  // Any thread but one that runs the loop. Destroys all tasks and ends the threads, also those of a successor.
  void Stop();
  // The two halves of that. REQUIRES: !forked().
  void RequestStop();
  void JoinBefore(Mono deadline);
  // Any thread. Wakes the loop if it sleeps.
  void EndTurn() { env_.Post([] {}); }
  picket::Error Refusal() const;

  bool forked() const { return process_ != ForkDepth(); }
  // Any thread. False once calls are refused.
  bool serves() const { return !forked() && !stopping_; }
  using Started = picket::Result<std::shared_ptr<LoopThread>>;
  // How a forked child gets a loop with the same settings. Before this one is shared.
  void set_restart(std::function<Started()> restart) { restart_ = std::move(restart); }
  // Any thread. This loop, or in a forked child its successor, which is started on first use.
  Started InThisProcess();

 private:
  // On the stack of the thread that waits for it.
  template <class T>
  struct Answer {
    std::optional<T> value;
    posix::Wake here;
  };
  // `served`: whose follower waits for it; null when the caller runs the loop.
  template <class T>
  static Task<> Deliver(Task<T> task, Answer<T>* to, WaitMonitor* monitor, LoopThread* served) {
    {
      const WaitMonitor::Scope blocked(monitor);
      to->value.emplace(co_await std::move(task));
    }
    if (served == nullptr) co_return;
    served->served_ = true;
    served->lead_.Served();
    served->answered_.push_back(&to->here);
  }
  // False if the loop was stopped first. REQUIRES: this thread has taken the lead.
  template <class T, class Make>
  bool Led(Answer<T>* answer, Make& make) {
    const Leading leading(this);
    if (const posix::ForkGate::Pass pass; pass) {
      env_.Spawn(Deliver<T>(make(files_), answer, monitor_.get(), nullptr));
      env_.loop().RunReady();
    }
    // A turn now and then at least: a caller that asks all the time for what is in memory, as how long it still has a
    // lock, would keep the renewals from theirs. Not each time: a reader would receive a piece for each one that waits,
    // and get none while it is in the processor's cache.
    if (answer->value && env_.Now() - turned_ < kQuickCaller) return true;
    do {
      WakeAnswered();
      if (!Turn(answer->value ? Nanos(0) : Nanos::max())) return false;
    } while (!answer->value);
    turned_ = env_.Now();
    return true;
  }
  template <class T, class Make>
  std::optional<T> Followed(Answer<T>* answer, Make make) {
    // Small enough to be posted without memory, which the loop's thread would have to give back to this one.
    struct Call {
      LoopThread* loop;
      Answer<T>* answer;
      Make make;
    } call{this, answer, std::move(make)};
    env_.Post([&call] {
      LoopThread* const loop = call.loop;
      loop->env_.Spawn(Deliver<T>(call.make(loop->files_), call.answer, loop->monitor_.get(), loop));
    });
    Await(&answer->here);
    return std::move(answer->value);
  }

  // What a caller is while it has the lead.
  class Leading {
   public:
    explicit Leading(LoopThread* thread);
    ~Leading();
    Leading(const Leading&) = delete;

   private:
    LoopThread* const thread_;
    std::optional<posix::Loop::Running> running_;
    int cancel_state_ = 0;
  };
  bool Refuses();
  // Returns when `wake` is set, or the loop has been torn down.
  void Await(posix::Wake* wake);
  // False once stopped.
  bool Turn(Nanos at_most);
  void Serve();
  void TearDown();
  void Join();
  // Stop after the last call. Idempotent.
  void Finish();
  // At the end of a turn: who wakes up in the middle of one takes the processor from it.
  void WakeAnswered();
  // Callers have left work behind, a moment ago.
  bool ahead() { return env_.Now() < ahead_until_; }

  // So long after such a call the loop's own thread keeps the lead.
  static constexpr Nanos kAheadFor = 10ms;
  static constexpr Nanos kQuickCaller = 1ms;  // comes with the next piece within so long

  const uint32_t process_ = ForkDepth();
  std::unique_ptr<WaitMonitor> monitor_;  // null without on_wait; outlives the calls that env_ and files_ destroy
  PosixEnv env_;
  FileSystem files_;
  std::unique_ptr<CredentialKeeper> keeper_;  // null without credentials
  Lead lead_;
  Mono ahead_until_;     // on the loop
  Mono turned_;          // on the loop: when a caller last gave it a turn
  bool served_ = false;  // on the loop: a follower has had its answer since the own thread took the lead
  std::vector<posix::Wake*> answered_;  // on the loop: followers that have their answers, and sleep
  std::function<Started()> restart_;
  Successor<LoopThread> successor_;
  std::atomic<bool> stopping_ = false;
  std::mutex waiters_mutex_;
  std::vector<posix::Wake*> waiters_;    // the threads in Await
  std::atomic<bool> torn_down_ = false;  // set under that mutex
  std::mutex join_mutex_;
  std::thread thread_;
};

}  // namespace picket::client
