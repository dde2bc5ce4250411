// When a request that is waiting for something must be answered with what it waits for. Pure.
#pragma once

#include <algorithm>

#include "common/env/task.h"

namespace picket {

// The request's deadline counts from its arrival, and the caller's timeout from its departure. The difference is a
// round trip, which can take seconds on a full link. An answer that comes too late looks like a dead master.
// Call it before the first wait.
inline Mono AnswerBy(Mono now, Mono deadline) { return deadline - std::clamp<Nanos>((deadline - now) / 5, 500ms, 3s); }

}  // namespace picket
