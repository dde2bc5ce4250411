// What the commands that change this machine have in common.
#pragma once

#include <functional>
#include <string>

#include "client/cli/cluster/machine.h"
#include "picket/machines.h"

namespace picket::cli::setup {

inline constexpr char kOtherMastersHint[] = "; if the masters have changed, name the present ones with --master";

// Makes it the machine's address, if it is one of its own.
DevResult<> TakeAddress(Machine& machine, const DevResult<std::string>& address);
// Plans the token that makes repeated attempts of this machine count as one use of an invitation.
void PlanStateDirectory(Machine& machine);
client::JoiningMachine Applicant(const Machine& machine, const std::string& invitation);
// The ordinary invitation for this machine's server of that role.
DevResult<std::string> RedeemFor(const Machine& machine, const std::string& invitation, const std::string& role);

// Locks the machine, makes the plan, runs it and prints the result. Returns whether the machine is set up and the
// result is printed as text.
bool SetUp(Context& context, Machine& machine, const std::function<DevResult<>()>& make_plan);

}  // namespace picket::cli::setup
