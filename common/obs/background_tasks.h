// Knows whether a server's background tasks work. A task is in trouble if its steps keep
// failing, if one step does not end, if its backlog does not shrink, or if it does not catch up. Nothing but the
// cluster's status depends on it. Runs on one executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/env/env.h"

namespace picket {

class BackgroundTasks {
  struct State;

 public:
  static constexpr Nanos kLongestStep = 1h;
  static constexpr Nanos kStalledFor = 30min;
  static constexpr Nanos kBehindFor = 6h;

  // How a loop reports its steps. It must not outlive its BackgroundTasks. A default one reports to nobody.
  class Reporter {
   public:
    Reporter() = default;

    // Runs one step, and returns its result.
    template <class T>
    Task<Result<T>> Step(Task<Result<T>> step) const {
      Begin();
      Result<T> result = co_await std::move(step);
      End(result ? nullptr : &result.error());
      co_return result;
    }
    // The two halves of Step. `error` is null if the step succeeded, or if nothing is left to do.
    void Begin() const;
    void End(const Error* error) const;
    // For a step that has many parts: one more is done, so the step does not hang.
    void NoteProgress() const;

   private:
    friend class BackgroundTasks;
    Reporter(Env* env, State* state) : env_(env), state_(state) {}

    Env* env_ = nullptr;
    State* state_ = nullptr;
  };

  struct Backlog {
    uint64_t left = 0;    // at least
    std::string unit;     // "chunks"
    uint64_t marker = 0;  // any value that changes when some of the work gets done
    Mono counted;         // when `left` was true
    std::string command;  // that shows why the work waits
    bool behind = false;  // more waits than a task that keeps up would leave
  };
  struct Trouble {
    std::string text;
    std::string command;    // empty: only the server's log says more
    bool too_slow = false;  // the task works, but does not catch up
  };

  // Steps must have failed for `failing_for` before that is trouble.
  explicit BackgroundTasks(Env& env, Nanos failing_for = 1min) : env_(env), failing_for_(failing_for) {}

  Reporter ReporterOf(const std::string& name) { return {&env_, &tasks_[name]}; }
  // To be called regularly.
  void NoteBacklog(const std::string& name, Backlog backlog);

  std::vector<Trouble> Troubles() const;

 private:
  struct State {
    std::optional<Mono> step_began;
    std::string error;  // of the last step
    Mono first_failure;
    Mono last_failure;
    Backlog backlog;
    Mono progressed;
    Mono fell_behind;
  };

  Env& env_;
  const Nanos failing_for_;
  std::map<std::string, State> tasks_;
};

}  // namespace picket
