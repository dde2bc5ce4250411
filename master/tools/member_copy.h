// A copy of the active master's metadata for a member that is new, left behind or damaged. It is a backup in the
// subdirectory `copy`, and replaces the member's database only when it is complete and verified.
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/identity/cluster_secret.h"
#include "proto/group.pb.h"

namespace picket {

// Durable on return. `request` names the group and the member's position.
Task<Status> FetchMemberCopy(Env* env, ClusterSecret secret, MasterList from, proto::MemberCopyRequest request,
                             std::string master_dir);
// Some of the log entries after the member's position, if the active master has kept them since a copy.
Task<Result<std::vector<std::string>>> FetchKeptEntries(Env* env, ClusterSecret secret, MasterList from,
                                                        proto::MemberCopyRequest request);
// Replaces the database by a complete copy, if there is one, and removes the copy. Can be repeated after a crash.
// REQUIRES: the database is not open.
Task<Status> InstallMemberCopy(Env* env, ClusterSecret secret, std::string master_dir);

}  // namespace picket
