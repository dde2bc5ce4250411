// Ends the wait for a call when its process gets a signal. The call itself goes on, because a request that may have
// reached the master must be finished.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "client/core/session/requester.h"
#include "client/mount/types.h"
#include "common/base/mutation.h"
#include "common/env/sync.h"

namespace picket::mount {

// Programs do not expect EINTR from a file system, so a call that is merely slow ignores signals.
inline constexpr Nanos kUninterruptibleFor = 2s;

inline std::unexpected<Error> Interrupted() { return Refuse(std::errc::interrupted, "the call was interrupted"); }

inline Status CheckWanted(const Caller& caller) {
  return caller.interrupt && caller.interrupt->abandoned() ? Interrupted() : Status();
}

// Tells the client library whether the process that asked for a change has been killed. A retry of its request must
// then not take effect after a later change.
class CallingProcess final : public Requester {
 public:
  explicit CallingProcess(const Caller& caller) : interrupt_(caller.interrupt) {}
  bool HasLeft() override { return interrupt_ && interrupt_->abandoned() && !PICKET_MUTANT(mount_cancels); }

 private:
  const std::shared_ptr<Interrupt> interrupt_;
};

template <class T>
class Interruptible {
 public:
  // Takes back what a call has obtained after its caller has left.
  using Undo = std::function<void(const Result<T>&)>;

  static Task<Result<T>> Run(Env& env, std::shared_ptr<Interrupt> interrupt, Task<Result<T>> call, Undo undo = {}) {
    return interrupt ? Wait(&env, std::move(interrupt), std::move(call), std::move(undo)) : std::move(call);
  }

 private:
  struct State {
    explicit State(Env& env) : news(env) {}
    Signal news;
    std::optional<Result<T>> result;
    Undo undo;  // set once the caller has left
  };

  static Task<> Work(std::shared_ptr<State> state, Task<Result<T>> call) {
    auto result = co_await std::move(call);
    if (result && state->undo) state->undo(result);
    state->result = std::move(result);
    state->news.NotifyAll();
  }

  static Task<Result<T>> Wait(Env* env, std::shared_ptr<Interrupt> interrupt, Task<Result<T>> call, Undo undo) {
    const Mono earliest = env->Now() + kUninterruptibleFor;
    const auto state = std::make_shared<State>(*env);
    env->Spawn(Work(state, std::move(call)));
    interrupt->OnRaise([weak = std::weak_ptr(state)] {
      if (const auto waiting = weak.lock()) waiting->news.NotifyAll();
    });
    while (!state->result && !interrupt->raised()) co_await state->news.Wait();
    while (!state->result && env->Now() < earliest) co_await state->news.WaitFor(earliest - env->Now());
    if (state->result) co_return std::move(*state->result);
    interrupt->Abandon();
    state->undo = std::move(undo);
    co_return Interrupted();
  }
};

}  // namespace picket::mount
