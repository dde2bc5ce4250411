// The coroutines of a Client behind its blocking calls: an environment, a FileSystem on it, and a thread that runs the
// loop whenever no caller does (lead.h). Shared by a Client and its readers and writers; the last one to go ends it.
//
// It belongs to the process that made it. A child that forked off has its sockets and mutation ids, too: calls of both
// would get each other's answers. So calls there end the child, and what it destroys sends nothing.
#pragma once

#include <memory>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "client/blocking/lead.h"
#include "client/blocking/wait_monitor.h"
#include "client/core/file_system.h"
#include "client/core/session/pooled_copy.h"
#include "common/env/posix/posix_env.h"
#include "common/env/posix/wake.h"

namespace picket {
class CredentialKeeper;
struct CredentialOptions;
}  // namespace picket

namespace picket::client {

// That of the Cancellation which this thread has entered, or null.
Requester* RequesterOfThisThread();

class LoopThread {
 public:
  explicit LoopThread(FileSystemOptions options, WaitMonitor::Report on_wait = {}, size_t io_threads = 0);
  // Stops the loop, waits for the thread, takes apart what was suspended.
  // REQUIRES: no caller is inside Run; not called on the loop.
  ~LoopThread();
  LoopThread(const LoopThread&) = delete;
  // Does nothing in a forked child, which lacks the thread and shares the parent's sockets and epoll instance.
  static void Delete(LoopThread* loop) {
    if (!loop->forked()) delete loop;
  }

  // Any thread but one that runs the loop. Calls `make` on the loop, runs the task it returns, blocks until its result.
  template <class T, class Make>
  T Run(Make make) {
    CheckProcess();
    Answer<T> answer;
    if (!lead_.TakeOrFollow()) return Followed<T>(&answer, std::move(make));
    const Leading leading(this);
    env_.Spawn(Deliver<T>(make(files_), &answer, monitor_.get(), nullptr).OnBehalfOf(RequesterOfThisThread()));
    env_.loop().RunReady();
    // A turn now and then at least: a caller that asks all the time for what is in memory, as how long it still has a
    // lock, would keep the renewals from theirs. Not each time: a reader would receive a piece for each one that waits,
    // and get none while it is in the processor's cache.
    if (answer.value && env_.Now() - turned_ < kQuickCaller) return std::move(*answer.value);
    do {
      WakeAnswered();
      env_.RunOnce(answer.value ? Nanos(0) : Nanos::max());
    } while (!answer.value);
    turned_ = env_.Now();
    return std::move(*answer.value);
  }
  // The same for a call that leaves work behind, as a write that returns before its bytes are acknowledged: the loop
  // goes on while the caller makes its next bytes.
  template <class T, class Make>
  T RunAhead(Make make) {
    CheckProcess();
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
  T RunPiece(std::optional<Mono>* last, Make make) {
    const bool slow = *last && posix::Loop::Now() - **last > kQuickCaller;
    T result = slow ? RunAhead<T>(std::move(make)) : Run<T>(std::move(make));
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
  Buffer Allocate(size_t size) { return env_.Allocate(size); }
  Buffer Copy(std::string_view bytes) { return PooledCopy(env_, bytes); }
  const FileSystemOptions& options() const { return files_.options(); }
  // At most once, before the first Run. The keeper is used on the loop, and lives as long as this.
  CredentialKeeper* MakeKeeper(const CredentialOptions& options);
  CredentialKeeper* keeper() const { return keeper_.get(); }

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
  template <class T, class Make>
  T Followed(Answer<T>* answer, Make make) {
    // Small enough to be posted without memory, which the loop's thread would have to give back to this one.
    struct Call {
      LoopThread* loop;
      Answer<T>* answer;
      Make make;
      Requester* requester = RequesterOfThisThread();
    } call{this, answer, std::move(make)};
    env_.Post([&call] {
      LoopThread* const loop = call.loop;
      loop->env_.Spawn(
          Deliver<T>(call.make(loop->files_), call.answer, loop->monitor_.get(), loop).OnBehalfOf(call.requester));
    });
    answer->here.Wait();
    return std::move(*answer->value);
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
  bool forked() const { return process_ != Process(); }
  void CheckProcess();
  void Serve();
  // At the end of a turn: who wakes up in the middle of one takes the processor from it.
  void WakeAnswered();
  // Another number in each child process.
  static uint32_t Process();
  // Callers have left work behind, a moment ago.
  bool ahead() { return env_.Now() < ahead_until_; }

  // So long after such a call the loop's own thread keeps the lead.
  static constexpr Nanos kAheadFor = 10ms;
  static constexpr Nanos kQuickCaller = 1ms;  // comes with the next piece within so long

  const uint32_t process_ = Process();
  std::unique_ptr<WaitMonitor> monitor_;  // null without on_wait; outlives the calls that env_ and files_ destroy
  PosixEnv env_;
  FileSystem files_;
  std::unique_ptr<CredentialKeeper> keeper_;  // null without credentials
  Lead lead_;
  Mono ahead_until_;     // on the loop
  Mono turned_;          // on the loop: when a caller last gave it a turn
  bool served_ = false;  // on the loop: a follower has had its answer since the own thread took the lead
  std::vector<posix::Wake*> answered_;  // on the loop: followers that have their answers, and sleep
  std::thread thread_;
};

}  // namespace picket::client
