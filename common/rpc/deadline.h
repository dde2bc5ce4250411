// How long the caller of a request waits, on this node's clock (docs/protocol/timing.md). The RPC server gives one to
// each handler. It owns no timer. Runs on one executor.
#pragma once

#include <algorithm>

#include "common/env/task.h"
#include "common/rpc/progress.h"

namespace picket {

struct Deadline {
  // When a request that waits for something must be answered with what it waits for. `at` counts from the request's
  // arrival, and the caller's timeout from its departure. The difference is a round trip, which can take seconds on a
  // full link, and an answer that comes too late looks like a dead server.
  Mono answer_by() const { return at - std::clamp<Nanos>(timeout / 5, 500ms, 3s); }
  Nanos Left(Mono now) const { return std::max(at - now, 0ns); }
  bool Expired(Mono now) const { return now >= at; }
  // For work whose progress is reported through `progress`: a caller that accepts notices waits while it is connected.
  bool Abandoned(Mono now) const { return accepts_progress ? progress.sink.expired() : Expired(now); }

  // Restarts the timeout here and at the caller, unless that was done within `every` and half of it is left.
  void Restart(Mono now, Nanos every = 0ns) {
    if (progress.sink.expired() || timeout - Left(now) < std::min(timeout / 2, every)) return;
    at = now + timeout;
    progress();
  }
  // Between the steps of long work: keeps the caller waiting. False if it has left.
  bool Renew(Mono now) {
    if (Expired(now) || Abandoned(now)) return false;
    Restart(now, 1s);
    return true;
  }

  Mono at;
  Nanos timeout{};
  bool accepts_progress = false;
  ProgressReport progress;  // restarts only the caller's timeout; for nested calls
};

}  // namespace picket
