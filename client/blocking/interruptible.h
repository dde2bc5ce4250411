// Calls on a client's loop that their caller can stop waiting for.
//
// A call that is given up goes on to its end, although the master refuses its further changes by name. So its task owns
// all that it uses, and never sees the caller's memory.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "client/blocking/client_loop.h"
#include "common/env/sync.h"

namespace picket::client {

inline constexpr uint32_t kKeepWaitingPeriodMs = 100;

inline picket::Error Interrupted() { return {Code::kDeadlineExceeded, "the caller has stopped waiting"}; }

// Drops a reference to state that tasks share. Whichever goes last, the state is destroyed on the loop.
template <class T>
void ReleaseOnLoop(const ClientLoop& loop, std::shared_ptr<T> state) {
  loop.thread()->Dispose(std::make_unique<std::shared_ptr<T>>(std::move(state)));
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

// `last_piece` is for streams, and else null; see LoopThread::RunPiece.
template <class T, class Start>
T RunToTheEnd(const ClientLoop& loop, Start& start, std::optional<Mono>* last_piece) {
  const auto make = [&](FileSystem& own) { return start(loop.ViewOr(own)); };
  return last_piece != nullptr ? loop.thread()->RunPiece<T>(last_piece, make) : loop.thread()->Run<T>(make);
}

// Runs the task that `start` makes on the loop. Returns nothing if the loop's keep_waiting has ended the wait.
template <class T, class Start>
std::optional<T> RunInterruptibly(const ClientLoop& loop, Start start, std::optional<Mono>* last_piece = nullptr,
                                  typename PendingCall<T>::Undo undo = nullptr) {
  if (!loop.keep_waiting()) return RunToTheEnd<T>(loop, start, last_piece);
  std::shared_ptr<PendingCall<T>> call;
  bool waiting = true;
  const auto step = [&](FileSystem& files) {
    if (!call) call = PendingCall<T>::Start(files.env(), start(files));
    return waiting ? call->WaitFor(kKeepWaitingPeriodMs) : PendingCall<T>::GiveUp(&files.env(), std::move(call), undo);
  };
  while (!RunToTheEnd<bool>(loop, step, last_piece)) waiting = loop.keep_waiting()();
  if (!waiting) return std::nullopt;
  return std::move(call->result);
}

template <class T>
picket::Result<T> OrInterrupted(std::optional<picket::Result<T>> result) {
  if (!result) return Fail(Interrupted());
  return std::move(*result);
}

}  // namespace picket::client
