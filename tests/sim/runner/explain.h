// What led to a failure, in few lines: the faults that were in force, what happened to the chunk or the file that the
// failure names, and the last things that happened at all.
#pragma once

#include <string>

#include "tests/sim/runner/run.h"

namespace picket::sim {

// Empty when nothing failed. `result` is of a run with LogLevel::kDebug.
std::string Explain(const Plan& plan, const RunResult& result);

}  // namespace picket::sim
