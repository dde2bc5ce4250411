// Who may set a guard, and where (I673). Changes nothing. Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/session_table.h"
#include "proto/guards.pb.h"

namespace picket {

struct GuardPlan {
  Entry directory;
  InodeId lock;
  record::Guard row;  // the present one, if the directory has this guard already
};

// A missing lock file is reported after everything else, so that a client creates it only for a guard that can be set.
Result<GuardPlan> PlanGuard(const Namespace& names, const SessionTable& sessions, const proto::GuardRequest& request);

}  // namespace picket
