// Each Plan function checks the machine for one role, and adds the steps that remain to its plan.
#pragma once

#include <optional>
#include <string>

#include "client/cli/cluster/machine.h"
#include "client/cli/cluster/server_setup.h"
#include "picket/machines.h"

namespace picket::cli::setup {

// A new cluster's master, or an existing single one, as a group with one member. The user is logged in.
ServerSetup PlanFirstMaster(Machine& machine);
// These return whether they need the invitation. `offer` is unset if that is no longer valid.
bool PlanJoiningMaster(Machine& machine, const client::JoiningMachine& joining,
                       const std::optional<client::JoinOffer>& offer);
bool PlanChunkserver(Machine& machine);
bool PlanGateway(Machine& machine);

}  // namespace picket::cli::setup
