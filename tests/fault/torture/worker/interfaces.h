// The parts of the workload `interfaces` (../interfaces/) that are written in C++. Both answer each line of standard
// input with one line, and return the exit code.
#pragma once

namespace picket::torture {

// The planner and the model that the simulator uses too. The lines are JSON:
//   {"seed", "interfaces"} gives {"groups", "read_back"};
//   {"attempts"} gives {"violation", "text", "decided"}.
int ServeModel();
// Carries steps out with the library. ../interfaces/direct.py defines the lines.
int ServeSteps();

}  // namespace picket::torture
