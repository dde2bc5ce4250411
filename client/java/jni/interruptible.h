// Calls on a client's loop that a Java thread can stop waiting for.
//
// A call that is given up goes on to its end, as an interrupted RPC does in HDFS. So its task owns all that it uses,
// and never sees Java's memory.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "client/blocking/loop_thread.h"
#include "common/env/sync.h"

namespace picket::java {

// Asked on the waiting thread. False: it was interrupted or its handle was closed, and an exception is pending.
using KeepWaiting = std::function<bool()>;
inline constexpr Nanos kAskEvery = 100ms;

// State that tasks share with a handle. Whichever lets go of it last, it is destroyed on the loop.
template <class T>
class LoopState {
 public:
  template <class... Arguments>
  explicit LoopState(client::LoopThread* loop, Arguments&&... arguments)
      : loop_(loop),
        state_(std::make_unique<std::shared_ptr<T>>(std::make_shared<T>(std::forward<Arguments>(arguments)...))) {}
  ~LoopState() { loop_->Dispose(std::move(state_)); }
  LoopState(const LoopState&) = delete;

  const std::shared_ptr<T>& get() const { return *state_; }

 private:
  client::LoopThread* const loop_;
  std::unique_ptr<std::shared_ptr<T>> state_;
};

template <class T>
struct PendingCall {
  explicit PendingCall(Env& env) : done(env) {}

  static Task<> Complete(std::shared_ptr<PendingCall> self, Task<Result<T>> task) {
    self->result.emplace(co_await std::move(task));
    self->done.NotifyAll();
  }
  Task<bool> WaitBriefly() {
    if (!result) co_await done.WaitFor(kAskEvery);
    co_return result.has_value();
  }

  std::optional<Result<T>> result;
  Signal done;
};

// Runs the task that `start` makes on the loop. `last_piece` is for streams; see LoopThread::RunPiece.
template <class T, class Start>
Result<T> RunInterruptibly(client::LoopThread& loop, const KeepWaiting& keep_waiting, Start start,
                           std::optional<Mono>* last_piece = nullptr) {
  std::shared_ptr<PendingCall<T>> call;
  const auto wait = [&](FileSystem& files) {
    if (!call) {
      call = std::make_shared<PendingCall<T>>(files.env());
      files.env().Spawn(PendingCall<T>::Complete(call, start(files)));
    }
    return call->WaitBriefly();
  };
  while (!(last_piece != nullptr ? loop.RunPiece<bool>(last_piece, wait) : loop.Run<bool>(wait))) {
    if (!keep_waiting()) return Fail(Code::kDeadlineExceeded, "the caller has stopped waiting");
  }
  return std::move(*call->result);
}

}  // namespace picket::java
