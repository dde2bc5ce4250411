#include "master/tools/successor_tool.h"

#include <fmt/format.h>

#include <optional>

#include "common/identity/cluster_secret.h"
#include "common/rpc/client.h"
#include "common/security/credentials.h"
#include "master/operations/group/group_file.h"
#include "master/operations/security/authority.h"
#include "master/options/master_options.h"
#include "proto/group.pb.h"

namespace picket {

Task<Result<std::string>> CheckForSuccessor(Env* env, std::string dir, MasterList others) {
  constexpr Nanos kAnswerTime = 3s;
  PICKET_CO_ASSIGN(secret, co_await LoadClusterSecret(&env->fs(), fmt::format("{}/{}", dir, kSecretFile)));
  PICKET_CO_ASSIGN(file, co_await ReadGroupFile(&env->fs(), dir));
  const std::string group = file.value_or(GroupFile()).id;
  const auto authorities = co_await LoadAuthorities(env, fmt::format("{}/{}/{}", dir, kSecurityDir, kAuthorityPem));
  if (!authorities && authorities.error().code != Code::kNotFound) co_return Fail(authorities.error());
  if (authorities) PICKET_CO_TRY(ActAsMaster(env, secret.cluster, *authorities));

  std::optional<Endpoint> successor;
  std::string causes;
  for (const Endpoint& at : others.all()) {
    Channel channel(*env, at, Channel::Peer::kMaster);
    const auto status = co_await channel.Call<proto::GroupStatusResponse>(proto::GROUP_STATUS,
                                                                          proto::GroupStatusRequest(), kAnswerTime);
    if (!status || status->cluster() != secret.cluster) {
      causes += fmt::format("; {}: {}", at.ToString(), status ? "it is of another cluster" : status.error().message);
    } else if (!group.empty() && status->group() == group) {
      co_return fmt::format("current: the master at {} is in the same group", at.ToString());
    } else if (status->self().role() == "active") {
      successor = at;
    } else {
      causes += fmt::format("; {} is in another group, and is not active", at.ToString());
    }
  }
  if (successor) co_return fmt::format("replaced: the cluster now has the master at {}", successor->ToString());
  co_return Fail(Error(Code::kUnavailable, "no master can tell" + causes).WithNextStep("name the active master"));
}

}  // namespace picket
