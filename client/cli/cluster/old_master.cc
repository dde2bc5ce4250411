#include "client/cli/cluster/old_master.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "client/blocking/settings.h"
#include "client/cli/cluster/local_servers.h"
#include "client/cli/cluster/network.h"
#include "client/cli/cluster/server_setup.h"
#include "common/base/text_input.h"

namespace picket::cli::setup {

MasterStanding CheckLocalMaster(Machine& machine, const std::string& named) {
  const ServerSetup master(machine, "master");
  const uint16_t usual = machine.options.ports.at("master");
  const Endpoint listen = ParseEndpoint(master.Value("listen"), usual).value_or(machine.At("master"));
  MasterStanding standing{.cause = "no other master answers",
                          .address = ParseEndpoint(master.Value("advertise"), listen.port).value_or(listen)};
  std::string known = MergeMasters(named, FindLocalServers(machine.host).masters);
  for (const char* role : {"chunkserver", "gateway"}) {
    for (const std::string& at : ServerSetup(machine, role).Values("master")) known = MergeMasters(known, at);
  }
  const std::set<std::string> own{machine.ip, OwnIpOf(standing.address.host).value_or(machine.ip)};
  std::set<std::string> others;
  for (const std::string& text : SplitHostList(known)) {
    const auto at = ParseEndpoint(text, client::kDefaultMasterPort);
    if (!at || *at == standing.address) continue;
    const bool is_own = at->port == standing.address.port && own.contains(OwnIpOf(at->host).value_or(""));
    if (!is_own) others.insert(at->ToString());
  }
  if (others.empty() || master.program().empty()) return standing;
  const std::string dir = master.Value("dir").empty() ? machine.host.StatePath("master") : master.Value("dir");
  const auto said = RunAs(machine.host.server, {master.program(), "group", "check", "--dir", dir, "--master",
                                                fmt::format("{}", fmt::join(others, ","))});
  if (!said) {
    standing.cause = said.error().text;
    return standing;
  }
  standing.kind = said->starts_with("replaced:") ? MasterStanding::Kind::kReplaced : MasterStanding::Kind::kCurrent;
  standing.cause = TrimSpace(std::string_view(*said).substr(said->find(':') + 1));
  return standing;
}

std::string AdviceForOldMaster(const Machine& machine) {
  return fmt::format(
      "keep it stopped with 'systemctl disable --now picket-master picket-etcd'; to make this machine a master again, "
      "move {} and {} away, and join with an invitation",
      machine.host.StatePath("master"), machine.host.StatePath("etcd"));
}

}  // namespace picket::cli::setup
