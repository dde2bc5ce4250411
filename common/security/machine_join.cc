#include "common/security/machine_join.h"

#include "common/base/printable.h"
#include "common/security/credentials.h"

namespace picket {

std::string_view MachineRoleName(int role) {
  if (role == proto::Principal::MASTER) return "master";
  if (role == proto::Principal::CHUNKSERVER) return "chunkserver";
  return role == proto::Principal::HOST ? "gateway" : "client";
}

Status CheckMachineHost(const std::string& host) {
  if (pki::IsWellFormedAddress(host) && host != "0.0.0.0" && host != "::" && !host.contains('*')) return {};
  return Fail(Error(Code::kInvalidArgument, "'" + Printable(Abbreviated(host)) + "' is not the address of a machine")
                  .WithNextStep("give the host name or IP address by which the other machines reach it"));
}

Result<proto::Invitation> ParseMachineInvitation(std::string_view text, const std::string& masters) {
  PICKET_ASSIGN(invitation, ParseInvitation(text));
  if (invitation.machine_roles().empty()) {
    return Fail(Error(Code::kInvalidArgument, "this invitation is for 'picket login' or 'picket-chunkserver init'")
                    .WithNextStep("make one for a machine with 'picket cluster invite'"));
  }
  if (!masters.empty()) invitation.set_masters(masters);
  return invitation;
}

Task<Result<proto::JoinClusterResponse>> CallJoinCluster(Env* env, proto::Invitation invitation,
                                                         proto::JoinClusterRequest request) {
  request.set_secret(invitation.secret());
  PICKET_CO_ASSIGN(body,
                   co_await CallWithInvitation(env, invitation, proto::JOIN_CLUSTER, request.SerializeAsString()));
  proto::JoinClusterResponse response;
  if (response.ParseFromString(body)) co_return response;
  co_return Fail(Code::kCorrupt, "the master's response to the invitation does not parse");
}

}  // namespace picket
