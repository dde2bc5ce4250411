#include "client/cli/cluster/local_servers.h"

#include <fmt/format.h>

#include "client/blocking/settings.h"
#include "client/cli/cluster/disks.h"
#include "client/core/credentials/credential_keeper.h"
#include "common/obs/toml.h"
#include "common/rpc/known_masters.h"
#include "common/security/credentials.h"

namespace picket::cli::setup {

LocalServers FindLocalServers(const Host& host) {
  LocalServers found;
  for (const std::string role : {"gateway", "chunkserver", "master"}) {
    auto parsed = ParseToml(FileText(host.ConfigOf(role)), "");
    if (!parsed || parsed->empty()) continue;
    auto& values = *parsed;
    const std::string own = values[values["advertise"].text.empty() ? "listen" : "advertise"].text;
    if (const auto at = ParseEndpoint(own, client::kDefaultMasterPort)) found.address = at->host;
    if (role == "master") continue;
    const std::string directory = values[role == "gateway" ? "credentials" : "dir"].text;
    const auto facts = pki::Inspect(FileText(fmt::format("{}/{}", directory, kIdentityPem)));
    const std::string cluster_id = facts ? facts->identity.cluster : OwnerOf(directory).cluster_id;
    if (!cluster_id.empty()) found.cluster_id = cluster_id;
    const auto known = MasterSet::Parse(FileText(fmt::format("{}/{}", directory, kKnownMastersFile)));
    if (!known) continue;
    for (const Endpoint& at : known->masters) found.masters = MergeMasters(found.masters, at.ToString());
  }
  return found;
}

}  // namespace picket::cli::setup
