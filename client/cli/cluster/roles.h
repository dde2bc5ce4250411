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
// The same for a cluster that has lost all masters. Without TLS it becomes a single master.
void PlanRestoredMaster(Machine& machine);
// These return whether they need the invitation. `offer` is unset if that is no longer valid.
bool PlanJoiningMaster(Machine& machine, const client::JoiningMachine& joining,
                       const std::optional<client::JoinOffer>& offer);
bool PlanChunkserver(Machine& machine);
bool PlanGateway(Machine& machine);

// The etcd member that Picket manages beside the master in `master_dir`.
Service EtcdService(const Host& host, const std::string& master_dir);
// With the chunkserver's `program`: makes `first` a new server's directory, or `directory` a further one of that
// server.
DevResult<> CreateDataDirectory(Machine& machine, const std::string& program, const std::string& first,
                                const std::string& directory);

}  // namespace picket::cli::setup
