// The joining machine's side of JOIN_CLUSTER.
#pragma once

#include <string>
#include <string_view>

#include "common/env/env.h"
#include "proto/machines.pb.h"

namespace picket {

// "master", "chunkserver" or "gateway".
std::string_view MachineRoleName(int role);
// kInvalidArgument unless other machines could connect to that host name or IP address.
Status CheckMachineHost(const std::string& host);

// `masters`, unless empty, replaces the addresses in it. kInvalidArgument, also for an invitation of another kind.
Result<proto::Invitation> ParseMachineInvitation(std::string_view text, const std::string& masters);
// Replaces the Env's credentials by the trust in the invitation's CA.
Task<Result<proto::JoinClusterResponse>> CallJoinCluster(Env* env, proto::Invitation invitation,
                                                         proto::JoinClusterRequest request);

}  // namespace picket
