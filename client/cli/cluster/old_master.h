// Keeps the commands from starting a master that a restore or a new group has replaced (I1043).
#pragma once

#include <cstdint>
#include <string>

#include "client/cli/cluster/machine.h"

namespace picket::cli::setup {

struct MasterStanding {
  enum class Kind : uint8_t { kUnknown, kCurrent, kReplaced };
  Kind kind = Kind::kUnknown;
  std::string cause;  // unless it is current
  Endpoint address;   // of this machine's master
};

// Asks the masters in `named`, and those that the other servers of this machine know. REQUIRES: TakeAddress.
MasterStanding CheckLocalMaster(Machine& machine, const std::string& named);
// What the operator has to do with one that has been replaced.
std::string AdviceForOldMaster(const Machine& machine);

}  // namespace picket::cli::setup
