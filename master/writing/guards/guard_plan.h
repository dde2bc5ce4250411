// Who may set a guard, and where (I673). Changes nothing. Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/session_table.h"
#include "proto/guards.pb.h"

namespace picket {

struct GuardPlan {
  Entry directory;
  InodeId lock;
  record::Guard row;  // the present one, unless it is new
  bool is_new = true;
};

// The target must be a directory that the caller owns, unless that is a superuser. `what` goes on behind "may not".
Status CheckOwnsDirectory(const Namespace& names, const proto::Caller& caller, const Resolved& at,
                          std::string_view what);

// A missing lock file is reported after everything else, so that a client creates it only for a guard that can be set.
Result<GuardPlan> PlanGuard(const Namespace& names, const SessionTable& sessions, const proto::GuardRequest& request);

// The guard that is to take the place of the mirror's, on the top of a copy.
Result<record::Guard> PlanSuccessor(const Namespace& names, const SessionTable& sessions, const proto::Caller& caller,
                                    const Resolved& at, const std::string& lock_path);
// A row with only its chains and `set_by`.
Result<record::Guard> NewGuardRow(const Namespace& names, const proto::Caller& caller, InodeId directory, InodeId lock);

}  // namespace picket
