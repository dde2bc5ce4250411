// The steps that `picket cluster restore` adds to the setup of a first master.
//
// A file in the state directory marks a restore that has not printed its report. With it, the repeated command goes on
// with the master's directory that is there. Without it, such a directory is never touched.
#pragma once

#include <string>

#include "client/cli/cluster/server_setup.h"

namespace picket::cli::setup {

// Makes the master's directory, unless an interrupted restore has. With --dry-run it verifies the metadata now.
void PlanRestoreOfMetadata(Machine& machine, const ServerSetup& master, const Service& etcd);
// After the master's start.
void PlanEndOfRestore(Machine& machine, const ServerSetup& master);

}  // namespace picket::cli::setup
