// picket cluster change-address: moves the servers of this machine to its new address, and tells them where the masters
// are. A server's configuration file is rewritten last, so a repeated command finds the former address there.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstring>
#include <sstream>

#include "client/blocking/error_map.h"
#include "client/blocking/settings.h"
#include "client/cli/cluster/commands.h"
#include "client/cli/cluster/config_edit.h"
#include "client/cli/cluster/disks.h"
#include "client/cli/cluster/local_servers.h"
#include "client/cli/cluster/network.h"
#include "client/cli/cluster/old_master.h"
#include "client/cli/cluster/roles.h"
#include "client/cli/cluster/setup_steps.h"
#include "common/base/text_input.h"
#include "common/security/pki.h"

namespace picket::cli::setup {
namespace {

std::optional<Endpoint> EndpointOfUrl(std::string_view url) {
  const auto at = ParseEndpoint(TrimSpace(url.substr(url.contains("//") ? url.find("//") + 2 : 0)));
  return at ? std::optional(*at) : std::nullopt;
}

// The move of one server. Each step keeps a copy.
class ServerMove {
 public:
  ServerMove(Machine& machine, const std::string& role) : machine_(&machine), role_(role), server_(machine, role) {
    const uint16_t usual = machine.options.ports.at(role);
    const Endpoint listen = ParseEndpoint(server_.Value("listen"), usual).value_or(Endpoint());
    from_ = ParseEndpoint(server_.Value("advertise"), usual).value_or(listen);
    if (from_.port == 0) from_.port = listen.port;
    to_ = {machine.options.address, from_.port};
  }

  const Endpoint& to() const { return to_; }

  bool moves() const { return from_ != to_; }

  // `masters` are added to the list of a chunkserver or a gateway, and `replaced` leaves it.
  DevResult<> Plan(const std::string& masters, const Endpoint& replaced) {
    if (IsLoopbackHost(to_.host) && !IsLoopbackHost(from_.host)) {
      return DevFail(kExitUsage, to_.host, "other machines cannot reach a loopback address; correct --address");
    }
    std::map<std::string, std::string> settings = MovedAddresses();
    if (role_ != "master") PICKET_TRY(AddMasters(masters, replaced, &settings));
    const std::string path = server_.config_path();
    PICKET_ASSIGN(text, WithSettings(FileText(path), settings, path));
    const Service service = server_.service();
    // A server that listens on a name has to be restarted when the name has got another IP address.
    const bool stale = service.IsRunning() && to_.port != 0 && !CheckReachable(to_);
    if (role_ == "master") PlanMaster(masters);
    if (!settings.empty() || stale) machine_->plan.Add("Stop " + service.unit, [service] { return service.Stop(); });
    if (!settings.empty()) machine_->plan.Add("Update " + path, [path, text] { return ReplaceFile(path, text); });
    machine_->plan.Add("Start " + service.unit, [service] { return service.Start(); });
    machine_->plan.AddWait(fmt::format("Wait until the {} is healthy", role_), [*this] { return AwaitServer(); });
    if (role_ == "gateway" && from_ != to_) PlanGatewayRecord();
    return {};
  }

 private:
  // A master may stay in safe mode until the operator has redirected the chunkservers that it could not tell.
  DevResult<> AwaitServer() const {
    const ServerSetup moved(*machine_, role_);
    if (!*some_untold_) return moved.AwaitHealthy();
    return moved.service().Await(*machine_, [this] { return CheckReachable(to_); });
  }

  void CheckFree(const std::string& former_host, uint16_t port) const {
    if (OwnIpOf(former_host).value_or("") == machine_->ip) return;  // the server itself may listen there
    const Endpoint at(machine_->ip, port);
    if (const int error = TryToListen(at); error != 0) {
      machine_->plan.Refuse(kExitConflict, at.ToString(), fmt::format("{}; free the port", strerror(error)));
    }
  }

  // The settings that have the former address, or an IP address that the machine has lost.
  std::map<std::string, std::string> MovedAddresses() const {
    std::map<std::string, std::string> settings;
    for (const std::string key : {"listen", "advertise", "data", "http", "s3"}) {
      const auto at = ParseEndpoint(server_.Value(key), from_.port);
      if (!at || at->host == "0.0.0.0" || at->host == "::") continue;
      const bool lost = pki::IsIpAddress(at->host) && !OwnIpOf(at->host);
      const std::string host = at->host == from_.host ? to_.host : lost ? machine_->ip : at->host;
      if (host == at->host) continue;
      const bool has_port = ParseEndpoint(server_.Value(key)).has_value();
      if (has_port && key != "advertise") CheckFree(at->host, at->port);
      settings[key] = TomlQuote(has_port ? Endpoint(host, at->port).ToString() : host);
    }
    return settings;
  }

  DevResult<> AddMasters(const std::string& masters, const Endpoint& replaced,
                         std::map<std::string, std::string>* settings) const {
    const std::string listed = fmt::format("{}", fmt::join(server_.Values("master"), ","));
    const auto present = ParseMasterList(listed, client::kDefaultMasterPort);
    if (!present) return FailWith(client::Public(present.error()));
    std::string merged;
    for (Endpoint at : present->all()) {
      if (at == replaced && !masters.empty()) continue;
      if (at.host == from_.host) at.host = to_.host;
      merged = MergeMasters(merged, at.ToString());
    }
    for (const std::string& added : SplitHostList(masters)) {
      if (std::ranges::count(SplitHostList(merged), added) == 0) merged = MergeMasters(added, merged);
    }
    if (merged != present->ToString()) (*settings)["master"] = TomlQuote(merged);
    return {};
  }

  void PlanMaster(const std::string& masters) {
    const std::string dir = server_.Value("dir");
    etcd_ = EtcdService(machine_->host, dir);
    managed_ = server_.Value("etcd").empty() && PathExists(dir + "/group") && PathExists(etcd_.environment_file);
    const Endpoint listens = EndpointOfUrl(etcd_.Variable("ETCD_LISTEN_CLIENT_URLS")).value_or(Endpoint());
    const bool etcd_moves = managed_ && listens.host != machine_->ip && listens.host != "0.0.0.0";
    if (etcd_moves) {
      CheckFree(listens.host, listens.port);
      CheckFree(listens.host, EndpointOfUrl(etcd_.Variable("ETCD_LISTEN_PEER_URLS")).value_or(listens).port);
    }
    if (managed_) PlanEtcdEndpoints(masters, from_ != to_ || etcd_moves);
    if (from_ != to_ || etcd_moves) {
      machine_->plan.Add("Stop the master, and prepare its move to " + to_.ToString(), [*this] { return Prepare(); });
    }
    if (managed_) machine_->plan.Add("Start " + etcd_.unit, [etcd = etcd_] { return etcd.Start(); });
    if (from_ != to_) machine_->plan.Add("Announce the master's new address", [*this] { return Announce(); });
  }

  // A member can change its address only while etcd has a quorum with it.
  void PlanEtcdEndpoints(const std::string& masters, bool moves) const {
    const std::string file = server_.Value("dir") + "/etcd/endpoints";
    const Endpoint own = EndpointOfUrl(etcd_.Variable("ETCD_ADVERTISE_CLIENT_URLS")).value_or(Endpoint());
    std::vector<Endpoint> others;
    for (const std::string& url : SplitHostList(FileText(file))) {
      const auto at = EndpointOfUrl(url);
      if (at && *at != own && *at != Endpoint(to_.host, own.port)) others.push_back(*at);
    }
    const auto is_up = [](const Endpoint& at) { return CheckReachable(at).has_value(); };
    // The second of two masters has a learner, which cannot tell it where the only voter has gone.
    if (const auto named = ParseMasterList(masters); named && others.size() == 1 && !is_up(others.front())) {
      if (const Endpoint voter(named->host, others.front().port); is_up(voter)) {
        others = {voter};
        const std::string text = fmt::format("https://{},https://{}\n", voter.ToString(), own.ToString());
        machine_->plan.Add("Update " + file, [*this, file, text]() -> DevResult<> {
          PICKET_TRY(server_.service().Stop());
          return ReplaceFile(file, text);
        });
      }
    }
    if (!moves) return;
    const auto up = static_cast<size_t>(std::ranges::count_if(others, is_up));
    if (2 * (up + 1) > others.size() + 1) return;
    machine_->plan.Refuse(kExitUnavailable, "etcd",
                          fmt::format("only {} of its {} other members can be reached; start them, and move one master "
                                      "at a time. If most have lost their addresses, see \"Most masters have new "
                                      "addresses\" in docs/operations/failover.md",
                                      up, others.size()));
  }

  DevResult<std::string> RunMoveTool(std::vector<std::string> args) const {
    args.insert(args.begin(), {server_.program(), "move", "--dir", server_.Value("dir"), "--from", from_.ToString(),
                               "--address", to_.ToString()});
    for (const auto& [flag, key] :
         {std::pair("--etcd", "etcd"), {"--etcd-ca", "etcd_ca"}, {"--etcd-identity", "etcd_identity"}}) {
      const std::string value = fmt::format("{}", fmt::join(server_.Values(key), ","));
      if (!value.empty()) args.insert(args.end(), {flag, value});
    }
    return RunAs(machine_->host.server, args, "",
                 [this](LastMessage message) { machine_->plan.Explain(std::move(message)); });
  }

  // Only the metadata show whether the group knows the address. After a refusal, what ran before runs again.
  DevResult<> Prepare() const {
    std::vector<Service> running = {server_.service()};
    if (managed_) running.push_back(etcd_);
    std::erase_if(running, [](const Service& service) { return !service.IsRunning(); });
    PICKET_TRY(server_.service().Stop());
    if (managed_) PICKET_TRY(etcd_.Stop());
    const auto prepared = RunMoveTool({"--prepare", "--etcd-listen", machine_->ip});
    if (prepared) return {};
    for (const Service& service : running) PICKET_TRY(service.Start());
    return std::unexpected(prepared.error());
  }

  DevResult<> Announce() const {
    PICKET_ASSIGN(said, RunMoveTool({}));
    std::istringstream lines(said.substr(said.find('\n') + 1));
    for (std::string line; std::getline(lines, line);) {
      machine_->plan.Warn("", line);
      if (line.contains("not told")) *some_untold_ = true;
    }
    return {};
  }

  // That needs a superuser, which the user of this machine may not be.
  void PlanGatewayRecord() const {
    machine_->plan.Warn("the gateway", "keeps its certificate, which does not name " + to_.host +
                                           "; for HTTPS clients, see \"Change a machine's address\" in "
                                           "docs/install.md");
    machine_->plan.AddWait("Forget the gateway's former address", [*this]() -> DevResult<> {
      const Host& host = machine_->host;
      if (!RunAs(host.user, {host.cli, "gateway", "forget", from_.ToString(), "--master", machine_->masters})) {
        machine_->plan.Warn("", "a superuser has to run: picket gateway forget " + from_.ToString());
      }
      return {};
    });
  }

  Machine* machine_;
  std::string role_;
  ServerSetup server_;
  Endpoint from_;
  Endpoint to_;
  Service etcd_;
  bool managed_ = false;
  std::shared_ptr<bool> some_untold_ = std::make_shared<bool>(false);
};

// Takes the master out of the roles if it must not be started. Returns its address if it has been replaced.
DevResult<Endpoint> LeaveOutOldMaster(Machine& machine, const std::string& named) {
  std::vector<std::string>& roles = machine.options.roles;
  if (roles.front() != "master") return Endpoint();
  const MasterStanding standing = CheckLocalMaster(machine, named);
  if (standing.kind == MasterStanding::Kind::kReplaced) {
    const std::string text = fmt::format("has been replaced: {}; {}", standing.cause, AdviceForOldMaster(machine));
    if (roles.size() == 1) return DevFail(kExitConflict, "this machine's master", text);
    machine.plan.Warn("this machine's master", text);
    roles.erase(roles.begin());
    return standing.address;
  }
  const bool stopped = !ServerSetup(machine, "master").service().IsRunning();
  if (standing.kind == MasterStanding::Kind::kUnknown && !named.empty() && stopped &&
      !ServerMove(machine, "master").moves()) {
    const std::string text = "stays stopped, because it may have been replaced: " + standing.cause;
    if (roles.size() == 1) return DevFail(kExitUnavailable, "this machine's master", text);
    machine.plan.Warn("this machine's master", text);
    roles.erase(roles.begin());
  }
  return Endpoint();
}

DevResult<> PlanAddressChange(Context& context, Machine& machine) {
  SetupOptions& options = machine.options;
  const Host& host = machine.host;
  for (const char* role : {"master", "chunkserver", "gateway"}) {
    if (PathExists(host.ConfigOf(role))) options.roles.emplace_back(role);
  }
  if (options.roles.empty()) {
    return DevFail(kExitNotFound, host.ConfigPath(""), "has no server's configuration; use picket cluster join");
  }
  const LocalServers local = FindLocalServers(host);
  if (options.address.empty() && OwnIpOf(local.address)) options.address = local.address;
  PICKET_TRY(TakeAddress(machine, options.address.empty() ? OnlyAddress() : options.address));
  std::string masters;
  if (!context.options.master.empty()) {
    const auto named = ParseMasterList(context.options.master, client::kDefaultMasterPort);
    if (!named) return FailWith(client::Public(named.error()));
    PICKET_TRY(AddressTowards(*named));
    masters = named->ToString();
  }
  machine.cluster_id = local.cluster_id;
  PICKET_ASSIGN(replaced, LeaveOutOldMaster(machine, masters));
  for (const std::string& role : options.roles) {
    ServerMove move(machine, role);
    PICKET_TRY(move.Plan(masters, replaced));
    const ServerSetup server(machine, role);
    if (role == "master") {
      masters = MergeMasters(masters, move.to().ToString());
      machine.cluster_id = OwnerOf(server.Value("dir")).cluster_id;
    }
    machine.masters = masters.empty() ? fmt::format("{}", fmt::join(server.Values("master"), ",")) : masters;
  }
  if (masters.empty()) return {};
  // A client stores the masters whenever it has reached one. The user need not be logged in.
  machine.plan.AddWait(fmt::format("Show {}'s client the masters", host.user.name), [&machine]() -> DevResult<> {
    [[maybe_unused]] const auto asked =
        RunAs(machine.host.user, {machine.host.cli, "whoami", "--master", machine.masters});
    return {};
  });
  return {};
}

}  // namespace

void ChangeAddress(Context& context, SetupOptions options) {
  Machine machine(context, std::move(options));
  if (!SetUp(context, machine, [&] { return PlanAddressChange(context, machine); })) return;
  if (machine.options.roles.front() != "master" || !context.options.master.empty()) return;
  context.out.Print(
      "With three or more masters, all other machines learn the address by themselves. With fewer, run this on\n"
      "the other master's machine, on each gateway's, and where a chunkserver was not told:\n"
      "  sudo picket cluster change-address --master {0}\n"
      "Each client then needs one command with the new address, such as:\n"
      "  picket --master {0} cluster status\n",
      machine.masters);
}

}  // namespace picket::cli::setup
