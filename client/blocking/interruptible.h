// Calls on a client's loop that their caller can stop waiting for.
//
// A call that is given up goes on to its end, although the master refuses its further changes by name. So its task owns
// all that it uses, and never sees the caller's memory.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

#include "client/blocking/loop_thread.h"
#include "client/core/session/requester.h"
#include "common/env/sync.h"

namespace picket::client {

inline constexpr uint32_t kKeepWaitingPeriodMs = 100;

inline picket::Error Interrupted() {
  return {Code::kDeadlineExceeded, "the call was interrupted, because its caller has stopped waiting"};
}

// The Cancellation::Scopes that this thread is in.
class ThreadScopes {
 public:
  static bool Any();
  static bool KeepWaiting();
};

// How a caller waits.
struct Waiting {
  const std::function<bool()>* keep_waiting = nullptr;  // of the client, in addition to the thread's scopes
  std::optional<Mono>* last_piece = nullptr;            // see LoopThread::RunPiece
  bool ahead = false;                                   // see LoopThread::RunAhead

  bool interruptible() const { return keep_waiting != nullptr || ThreadScopes::Any(); }
  bool GoesOn() const { return ThreadScopes::KeepWaiting() && (keep_waiting == nullptr || (*keep_waiting)()); }
};

// Drops a reference to state that tasks share. Whichever goes last, the state is destroyed on the loop.
template <class T>
void ReleaseOnLoop(LoopThread& loop, std::shared_ptr<T> state) {
  loop.Dispose(std::make_unique<std::shared_ptr<T>>(std::move(state)));
}

template <class T>
Task<T> KeepingAlive([[maybe_unused]] std::shared_ptr<void> owner, Task<T> task) {
  co_return co_await std::move(task);
}

template <class T>
struct PendingCall {
  using Undo = Task<> (*)(T result);
  explicit PendingCall(Env& env) : done(env) {}

  static std::shared_ptr<PendingCall> Start(Env& env, Task<T> task) {
    auto call = std::make_shared<PendingCall>(env);
    env.Spawn(Complete(call, std::move(task)).OnBehalfOf(call->caller.get()));
    return call;
  }
  Task<bool> WaitFor(uint32_t timeout_ms) {
    if (!result) co_await done.WaitFor(std::chrono::milliseconds(timeout_ms));
    co_return result.has_value();
  }
  // Returns at once. The result is destroyed on the loop, by `undo` if there is one.
  static Task<bool> GiveUp(Env* env, std::shared_ptr<PendingCall> self, Undo undo) {
    self->caller->Leave();
    env->Spawn(Discard(std::move(self), undo));
    co_return true;
  }

  std::optional<T> result;
  Signal done;
  const std::shared_ptr<InterruptibleRequester> caller = std::make_shared<InterruptibleRequester>();

 private:
  static Task<> Complete(std::shared_ptr<PendingCall> self, Task<T> task) {
    self->result.emplace(co_await std::move(task));
    self->done.NotifyAll();
  }
  static Task<> Discard(std::shared_ptr<PendingCall> self, Undo undo) {
    while (!self->result) co_await self->done.Wait();
    if (undo != nullptr) co_await undo(std::move(*self->result));
  }
};

// Called on the loop while the caller still waits, so unlike its task it may refer to the caller's memory.
template <class T>
using StartTask = std::function<Task<T>(FileSystem&)>;

template <class T>
std::optional<T> RunToTheEnd(LoopThread& loop, const StartTask<T>& start, const Waiting& waiting) {
  if (waiting.last_piece != nullptr) return loop.RunPiece<T>(waiting.last_piece, std::cref(start));
  return waiting.ahead ? loop.RunAhead<T>(std::cref(start)) : loop.TryRun<T>(std::cref(start));
}

// Runs the task that `start` makes. An error says why the caller has not waited for its end.
template <class T>
picket::Result<T> AwaitTask(LoopThread& loop, const StartTask<T>& start, const Waiting& waiting = {},
                            typename PendingCall<T>::Undo undo = nullptr) {
  if (!waiting.interruptible()) {
    std::optional<T> result = RunToTheEnd<T>(loop, start, waiting);
    if (!result) return picket::Result<T>(std::unexpect, loop.Refusal());
    return picket::Result<T>(std::in_place, std::move(*result));
  }
  if (!ThreadScopes::KeepWaiting()) return picket::Result<T>(std::unexpect, Interrupted());
  std::shared_ptr<PendingCall<T>> call;
  bool goes_on = true;
  const auto step = [&](FileSystem& files) {
    if (!call) call = PendingCall<T>::Start(files.env(), start(files));
    return goes_on ? call->WaitFor(kKeepWaitingPeriodMs) : PendingCall<T>::GiveUp(&files.env(), std::move(call), undo);
  };
  while (const std::optional<bool> ended = RunToTheEnd<bool>(loop, std::cref(step), waiting)) {
    if (!goes_on) return picket::Result<T>(std::unexpect, Interrupted());
    if (*ended) return picket::Result<T>(std::in_place, std::move(*call->result));
    goes_on = waiting.GoesOn();
  }
  if (call) ReleaseOnLoop(loop, std::move(call));
  return picket::Result<T>(std::unexpect, loop.Refusal());
}

// The same for a task with errors of its own: T is a Result.
template <class T>
T RunInterruptibly(LoopThread& loop, const StartTask<T>& start, const Waiting& waiting = {},
                   typename PendingCall<T>::Undo undo = nullptr) {
  picket::Result<T> result = AwaitTask<T>(loop, start, waiting, undo);
  if (!result) return Fail(std::move(result).error());
  return std::move(*result);
}

// The Undo of a call that opens a file for appending.
template <class Handle>
Task<> CloseAgain(picket::Result<std::unique_ptr<Handle>> opened) {
  if (opened) std::ignore = co_await (*opened)->Close();
}

}  // namespace picket::client
