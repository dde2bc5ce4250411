// picket cluster create, join and restore.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>

#include "client/blocking/error_map.h"
#include "client/blocking/settings.h"
#include "client/cli/cluster/commands.h"
#include "client/cli/cluster/local_servers.h"
#include "client/cli/cluster/network.h"
#include "client/cli/cluster/roles.h"
#include "client/cli/cluster/setup_steps.h"
#include "client/cli/output/text.h"
#include "client/cli/security/invitation_input.h"
#include "client/core/credentials/credential_keeper.h"
#include "common/base/clock_offset.h"
#include "common/obs/units.h"
#include "common/security/credentials.h"
#include "common/security/machine_join.h"

namespace picket::cli::setup {
namespace {

constexpr std::chrono::minutes kSkewToRefuse{5};

std::chrono::nanoseconds WallClock() { return std::chrono::system_clock::now().time_since_epoch(); }

DevResult<> CheckOptionsFitRoles(const SetupOptions& options) {
  std::map<std::string, std::string> needs;
  if (!options.disks.empty()) needs["--disk"] = "chunkserver";
  if (!options.rack.empty()) needs["--rack"] = "chunkserver";
  if (!options.names.empty()) needs["--name"] = "gateway";
  if (!options.etcd_ca.empty()) needs["--etcd-ca"] = "master";
  for (const auto& [role, settings] : options.settings) needs["--set " + role] = role;
  for (const auto& [option, role] : needs) {
    if (std::ranges::contains(options.roles, role)) continue;
    return DevFail(kExitUsage, option,
                   fmt::format("is for a {}, but this machine is to run: {}", role, fmt::join(options.roles, ", ")));
  }
  if (std::ranges::contains(options.roles, "chunkserver") && options.disks.empty()) {
    return DevFail(kExitUsage, "", "a chunkserver needs its disks; add --disk DIR with the mount point of each");
  }
  return {};
}

// TakeAddress for a machine that may have servers already.
DevResult<> TakeAddressBeside(Machine& machine, const DevResult<std::string>& address, const LocalServers& local) {
  auto taken = TakeAddress(machine, address);
  if (!taken && address && *address == local.address)
    taken.error().text += ", or if the machine has a new one, run picket cluster change-address";
  return taken;
}

// What precedes the first master of a new or a restored cluster.
DevResult<> PlanFirstMachine(Machine& machine, const LocalServers& local) {
  SetupOptions& options = machine.options;
  const Host& host = machine.host;
  if (options.address.empty()) options.address = local.address;
  PICKET_TRY(CheckOptionsFitRoles(options));
  PICKET_TRY(TakeAddressBeside(machine, options.address.empty() ? OnlyAddress() : options.address, local));
  machine.masters = machine.At("master").ToString();
  // There is no other machine to compare with, but the clock cannot be much older than this program.
  const auto program = StatLocal(host.cli, /*follow_symlink=*/true);
  if (program && (WallClock() + std::chrono::days(1)).count() < program->mtime_ns) {
    machine.plan.Refuse(kExitFailure, "the clock",
                        UtcTime(WallClock().count(), "shows %F, before this program was built; set it with NTP"));
  }
  PlanStateDirectory(machine);
  return {};
}

DevResult<> PlanCreation(Machine& machine) {
  const SetupOptions& options = machine.options;
  const Host& host = machine.host;
  const LocalServers local = FindLocalServers(host);
  PICKET_TRY(PlanFirstMachine(machine, local));
  const ServerSetup master = PlanFirstMaster(machine);
  if (!local.cluster_id.empty() && local.cluster_id != machine.cluster_id) {
    return DevFail(kExitConflict, "",
                   fmt::format("this machine is already in cluster {}; to make it a master of that cluster, use "
                               "picket cluster invite master and picket cluster join",
                               local.cluster_id));
  }
  machine.redeem = [&machine, &host, master](const std::string& role) -> DevResult<std::string> {
    PICKET_TRY(master.AwaitHealthy());
    const auto invitation =
        RunAs(host.user, {host.cli, "cluster", "invite", role, "--expires=10m", "--master", machine.masters});
    return invitation ? RedeemFor(machine, *invitation, role) : invitation;
  };
  if (std::ranges::contains(options.roles, "chunkserver")) PlanChunkserver(machine);
  if (std::ranges::contains(options.roles, "gateway")) PlanGateway(machine);
  return {};
}

DevResult<> TakeRoles(SetupOptions& options, const proto::Invitation& invitation) {
  std::vector<std::string> offered;
  for (const int role : invitation.machine_roles()) offered.emplace_back(MachineRoleName(role));
  if (offered.empty()) {
    return DevFail(kExitUsage, "", "this invitation is not for a machine; make one with picket cluster invite");
  }
  if (options.roles.empty()) options.roles = offered;
  for (const std::string& role : options.roles) {
    if (std::ranges::contains(offered, role)) continue;
    return DevFail(kExitPermission, "",
                   fmt::format("this invitation is not for a {0}; make one with picket cluster invite {0}", role));
  }
  return CheckOptionsFitRoles(options);
}

// The master has read its clock between `asked` and now.
void CheckOffer(Machine& machine, const client::JoinOffer& offer, std::chrono::nanoseconds asked) {
  const std::chrono::nanoseconds theirs(offer.master_time_ns);
  const auto skew = std::chrono::round<std::chrono::seconds>(std::max(asked - theirs, theirs - WallClock()));
  if (skew > std::chrono::milliseconds(kMaxClockOffsetMs)) {
    const std::string text = fmt::format("is {} {} the master's; synchronise both with NTP", FormatDuration(skew),
                                         asked > theirs ? "ahead of" : "behind");
    if (skew > kSkewToRefuse) return machine.plan.Refuse(kExitFailure, "the clock", text);
    machine.plan.Warn("the clock", text);
  }
  const auto masters = ParseMasterList(offer.masters);
  if (!masters) return;
  if (IsLoopbackHost(machine.ip) && !IsLoopbackHost(masters->host)) {
    machine.plan.Refuse(kExitUsage, machine.ip, "other machines cannot reach a loopback address; correct --address");
  }
  for (const Endpoint& at : masters->all()) {
    if (at == machine.At("master")) continue;
    if (const auto up = CheckReachable(at); !up) machine.plan.Warn("the master " + at.ToString(), up.error().text);
  }
}

DevResult<> PlanJoining(Context& context, Machine& machine, const std::string& source) {
  SetupOptions& options = machine.options;
  const auto text = ReadInvitation(context, source);
  if (!text) return FailWith(text.error());
  const auto invitation = ParseInvitation(*text);
  if (!invitation) return FailWith(client::Public(invitation.error()));
  PICKET_TRY(TakeRoles(options, *invitation));
  const std::string& named = context.options.master;
  const LocalServers local = FindLocalServers(machine.host);
  // The masters in the invitation may be gone by the time that the command is repeated.
  const std::string offered_file = machine.host.StatePath("join-masters");
  const std::string learned =
      MergeMasters(local.cluster_id == invitation->cluster() ? local.masters : "", FileText(offered_file));
  const auto masters =
      ParseMasterList(named.empty() ? MergeMasters(invitation->masters(), learned) : named, client::kDefaultMasterPort);
  if (!masters) return FailWith(client::Public(masters.error()));
  if (options.address.empty()) options.address = local.address;
  auto address = options.address.empty() ? AddressTowards(*masters) : options.address;
  if (!address) address.error().text += kOtherMastersHint;
  PICKET_TRY(TakeAddressBeside(machine, address, local));
  machine.cluster_id = invitation->cluster();
  machine.masters = masters->ToString();
  machine.redeem = [&machine, text](const std::string& role) { return RedeemFor(machine, *text, role); };

  client::JoiningMachine joining = Applicant(machine, *text);
  if (std::ranges::contains(options.roles, "master")) joining.master_address = machine.At("master").ToString();
  const auto asked = WallClock();
  const auto offer = client::CheckMachineInvitation(joining);
  if (offer) CheckOffer(machine, *offer, asked);
  if (offer && named.empty()) machine.masters = offer->masters;

  PlanStateDirectory(machine);
  if (offer && !PathExists(offered_file)) {
    machine.plan.Add("Note the present masters", [&machine, offered_file, present = offer->masters] {
      return EnsureFile(offered_file, present, machine.host.server, 0644);
    });
  }
  // A machine that has all its credentials can finish after the invitation has ended.
  bool needs_invitation = false;
  if (std::ranges::contains(options.roles, "master")) {
    needs_invitation |= PlanJoiningMaster(machine, joining, offer ? std::optional(*offer) : std::nullopt);
  }
  if (std::ranges::contains(options.roles, "chunkserver")) needs_invitation |= PlanChunkserver(machine);
  if (std::ranges::contains(options.roles, "gateway")) needs_invitation |= PlanGateway(machine);
  if (offer || !needs_invitation) return {};
  auto refusal = FailWith(offer.error());
  if (refusal.error().code == kExitUnavailable) refusal.error().text += kOtherMastersHint;
  return refusal;
}

}  // namespace

void CreateCluster(Context& context, SetupOptions options) {
  Machine machine(context, std::move(options));
  if (!SetUp(context, machine, [&] { return PlanCreation(machine); })) return;
  // `login` does not replace the user's default cluster.
  const bool is_default = FileText(machine.host.user.home + "/.config/picket/client.toml").contains(machine.masters);
  context.out.Print(
      "Keep an offline copy of cluster.secret and security/authority.pem from the master's directory:\n"
      "a restore needs them, and backups do not contain them.\n"
      "Next, as {0}, invite the other machines:\n"
      "  picket{1} cluster invite master --count 2\n"
      "  picket{1} cluster invite chunkserver --count 3\n",
      machine.host.user.name, is_default ? "" : " --master " + ShellQuoted(machine.masters));
}

void RestoreCluster(Context& context, SetupOptions options) {
  Machine machine(context, std::move(options));
  const auto plan = [&machine]() -> DevResult<> {
    PICKET_TRY(PlanFirstMachine(machine, FindLocalServers(machine.host)));
    PlanRestoredMaster(machine);
    return {};
  };
  if (!SetUp(context, machine, plan)) return;
  context.out.Print(
      "The chunkservers have been told this address. Give it to gateways, and set it as `master` in each client.toml: "
      "{}\n",
      machine.masters);
  if (machine.options.restore.ca.empty()) return;
  context.out.Print("Next, as {}, invite further masters:\n  picket --master {} cluster invite master --count 2\n",
                    machine.host.user.name, ShellQuoted(machine.masters));
}

void JoinCluster(Context& context, SetupOptions options, const std::string& source) {
  Machine machine(context, std::move(options));
  if (!SetUp(context, machine, [&] { return PlanJoining(context, machine, source); })) return;
  if (std::ranges::contains(machine.options.roles, "master") && std::ranges::count(machine.masters, ',') == 1) {
    context.out.Print("Join a third master too: etcd needs three members to survive the loss of any one.\n");
  }
  context.out.Print("Next, join the remaining machines. Then, where you are logged in:\n  picket cluster status\n");
}

}  // namespace picket::cli::setup
