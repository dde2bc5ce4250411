// Sets up a gateway with its credentials.
#include <fmt/format.h>

#include "client/cli/cluster/roles.h"
#include "common/security/credentials.h"

namespace picket::cli::setup {
namespace {

DevResult<> EnrolGateway(Machine& machine, const std::string& directory) {
  const Host& host = machine.host;
  PICKET_TRY(EnsureDirectory(directory, host.server, 0700));
  PICKET_ASSIGN(invitation, machine.redeem("gateway"));
  PICKET_TRY(RunAs(host.server, {host.cli, "login", "--master", machine.masters, "--out", directory}, invitation));
  return {};
}

}  // namespace

bool PlanGateway(Machine& machine) {
  const std::string directory = machine.host.StatePath("gateway");
  ServerSetup server(machine, "gateway");
  server.Set("credentials", directory, ServerSetup::Mismatch::kRefuse);
  server.Set("master", machine.MastersForServers());
  std::vector<std::string> hosts = machine.options.names;
  std::erase_if(hosts, pki::IsWildcardName);  // s3_domain admits those
  server.SetList("allowed_hosts", hosts, ServerSetup::Mismatch::kWarn);
  const std::string identity = fmt::format("{}/{}", directory, kIdentityPem);
  const bool is_new = !PathExists(identity);
  if (is_new) {
    machine.plan.Add("Store the gateway's credentials in " + directory,
                     [=, &machine] { return EnrolGateway(machine, directory); });
  } else if (const auto facts = pki::Inspect(FileText(identity));
             !facts || facts->identity.cluster != machine.cluster_id) {
    machine.plan.Refuse(kExitConflict, directory, "holds credentials that are not for this cluster; move it away");
  }
  server.PlanStart();
  return is_new;
}

}  // namespace picket::cli::setup
