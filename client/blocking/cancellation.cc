#include "picket/cancellation.h"

#include "client/blocking/interruptible.h"

namespace picket::client {
namespace {

thread_local Cancellation::Scope* innermost_scope = nullptr;

int64_t ScopeClockNanos() { return posix::Loop::Now().time_since_epoch().count(); }

}  // namespace

Cancellation::Scope::Scope(const Cancellation& cancellation)
    : cancellation_(cancellation), outer_(std::exchange(innermost_scope, this)), asked_ns_(ScopeClockNanos()) {}

Cancellation::Scope::~Scope() { innermost_scope = outer_; }

bool ThreadScopes::Any() { return innermost_scope != nullptr; }

bool ThreadScopes::KeepWaiting() {
  constexpr Nanos kPeriod = std::chrono::milliseconds(kKeepWaitingPeriodMs);
  Cancellation::Scope* const innermost = std::exchange(innermost_scope, nullptr);
  bool waiting = true;
  for (Cancellation::Scope* scope = innermost; scope != nullptr && waiting; scope = scope->outer_) {
    const Cancellation& cancellation = scope->cancellation_;
    waiting = !cancellation.cancelled_;
    if (waiting && cancellation.keep_waiting_ && ScopeClockNanos() - scope->asked_ns_ >= kPeriod.count()) {
      waiting = cancellation.keep_waiting_();
      if (waiting) scope->asked_ns_ = ScopeClockNanos();
    }
  }
  innermost_scope = innermost;
  return waiting;
}

}  // namespace picket::client
