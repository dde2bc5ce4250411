// The part of a local Cluster that creates, grows and starts a group of masters.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "client/cli/dev/cluster.h"
#include "client/cli/launch/etcd_program.h"
#include "client/cli/launch/ports.h"
#include "client/cli/shell/interrupt.h"
#include "common/base/error.h"
#include "picket/cancellation.h"
#include "picket/masters.h"

namespace picket::cli::dev {
namespace {

constexpr auto kGroupPollPeriod = std::chrono::milliseconds(50);
constexpr uint32_t kGroupStatusTimeoutMs = 1000;

// Returns what the group is still waiting for, or "" if it has an active master and every one of `expected` takes part.
DevResult<std::string> GroupWaitsFor(const Layout& layout, const State& state, const std::vector<Member>& expected) {
  const auto info = client::ListMasters(ClientOptionsOf(layout, state, kGroupStatusTimeoutMs));
  if (!info && info.error().kind == client::ErrorKind::kPermissionDenied) {
    return DevFail(kExitPermission, "master", info.error().ToString());
  }
  if (!info) return "a master to answer";
  if (info->active.empty()) {
    std::string problem;
    for (const client::MasterInfo& master : info->masters) {
      if (master.role != "unreachable" && !master.problem.empty()) problem = master.problem;
      if (problem.starts_with("HISTORY_LOST")) {
        return std::unexpected(DevError{kExitConflict, master.address, problem, /*goes_on=*/true});
      }
    }
    return "a master to become active" + (problem.empty() ? "" : " (" + problem + ")");
  }
  for (const Member& member : expected) {
    const auto master = std::ranges::find_if(info->masters, [&member](const client::MasterInfo& one) {
      return one.address.ends_with(fmt::format(":{}", member.port));
    });
    if (master == info->masters.end() || master->role == "unreachable") return member.name + " to answer";
    if (!master->problem.empty()) return fmt::format("{} to follow the journal ({})", member.name, master->problem);
  }
  if (state.secure) return "";  // its metrics are for monitors only
  // Members learn of each other through etcd, and clients learn of them from the active master.
  const auto standbys = std::ranges::count(info->masters, "standby", &client::MasterInfo::role);
  const std::string all_seen = fmt::format("\npicket_group_members{{role=\"standby\"}} {}\n", standbys);
  for (const Member& master : state.WithRole("master")) {
    if (!expected.empty() && info->active.ends_with(fmt::format(":{}", master.port)) &&
        !GetMetrics(master.http_port).contains(all_seen)) {
      return master.name + " to see every standby";
    }
  }
  return "";
}

}  // namespace

DevResult<> Cluster::CheckGroup(const UpOptions& options, const State& state) const {
  const size_t masters = state.count("master");
  const size_t etcd_members = state.count("etcd");
  const size_t wanted = options.masters != 0 ? options.masters : masters;
  if (wanted < masters) {
    return DevFail(kExitConflict, layout_.directory(),
                   fmt::format("this cluster has {} masters; picket dev wipe, then make a smaller one", masters));
  }
  if (wanted == 1) {
    if (options.etcd_members == 0 && !options.settings.contains("etcd")) return {};
    return DevFail(kExitUsage, options.etcd_members != 0 ? "--etcd-members" : "--set etcd",
                   "a single master uses no etcd; add --masters 3");
  }
  if (etcd_members != 0 && options.etcd_members != 0 && options.etcd_members != etcd_members) {
    return DevFail(kExitConflict, layout_.directory(),
                   fmt::format("this cluster was made with --etcd-members {}; picket dev wipe, then make another one",
                               etcd_members));
  }
  if (const auto settings = state.settings.find("master"); settings != state.settings.end()) {
    for (const char* key : {"dir", "listen", "http", "etcd"}) {
      if (!settings->second.contains(key)) continue;
      return DevFail(kExitUsage, fmt::format("--set master.{}", key),
                     "picket dev chooses this for the members of a group; to choose it, run picket-master yourself");
    }
  }
  PICKET_ASSIGN(program, FindEtcdProgram());
  const auto old = ShortcomingOfEtcdProgram(program);
  if (old && old->prevents_joins) return DevFail(kExitFailure, program, old->text);
  return {};
}

DevResult<> Cluster::GrowGroup(const UpOptions& options, State* state) {
  if (options.masters <= state->count("master")) return {};
  // `group create` needs a stopped master, and the other servers read the list of masters when they start.
  PICKET_TRY(StopAll(state->members));
  state->GrowRole("master", options.masters);
  state->GrowRole("etcd", std::max<size_t>(options.etcd_members, 1));
  return {};
}

DevResult<> Cluster::StartGroup(State* state, std::chrono::milliseconds wait_at_most) {
  PICKET_TRY(MoveEtcdPeersToTls(state, wait_at_most));
  for (const Member& etcd : state->WithRole("etcd")) {
    PICKET_TRY(StartIfStopped(*state, etcd));
  }
  if (!state->group_created) {
    PICKET_TRY(CreateGroup(state, wait_at_most));
  }
  std::vector<Member> started;
  std::vector<Member> joining;
  std::string secret;
  for (const Member& master : state->WithRole("master")) {
    if (!HasDirectory(master) && StatusOf(master).run != MemberStatus::Run::kRunning) {
      joining.push_back(master);
      continue;
    }
    secret = layout_.data(master.name) + "/cluster.secret";
    PICKET_TRY(StartIfStopped(*state, master));
    if (started_.contains(master.name)) started.push_back(master);
  }
  if (secret.empty()) {
    return DevFail(kExitConflict, layout_.directory(),
                   "no master has a data directory any more; picket dev down, then picket dev wipe");
  }
  for (const Member& master : joining) {
    // A new member copies the metadata from the active master.
    PICKET_TRY(Await(*state, wait_at_most, [&] { return GroupWaitsFor(layout_, *state, {}); }));
    std::vector<std::string> join = {"group",    "join", "--dir",    layout_.data(master.name),
                                     "--secret", secret, "--master", state->Addresses("master")};
    const std::string ca = std::filesystem::path(secret).replace_filename("security/authority.pem");
    if (state->secure) join.insert(join.end(), {"--ca", ca});
    PICKET_TRY(MakeDataDirectory(master, join));
    PICKET_TRY(Start(*state, master));
    started.push_back(master);
  }
  return Await(*state, wait_at_most, [&] { return GroupWaitsFor(layout_, *state, started); });
}

DevResult<> Cluster::CreateGroup(State* state, std::chrono::milliseconds wait_at_most) {
  const Member& first = state->master();
  PICKET_TRY(InitDirectory(*state, first));
  const std::string identity = state->etcd_client_tls() ? layout_.etcd_client_identity() : "";
  const auto etcd_waits_for = [state, &identity]() -> DevResult<std::string> {
    for (const Member& etcd : state->WithRole("etcd")) {
      if (!IsHealthy(etcd.port, "/health", identity)) return etcd.name + " to become ready";
    }
    return "";
  };
  PICKET_TRY(Await(*state, wait_at_most, etcd_waits_for));
  say_(fmt::format("{}: creating the group", first.name));
  std::vector<std::string> create = {"group", "create", "--dir", layout_.data(first.name)};
  create.insert(create.end(), {"--etcd", state->Addresses("etcd")});
  if (!identity.empty()) create.insert(create.end(), {"--etcd-ca", layout_.etcd_ca(), "--etcd-identity", identity});
  PICKET_TRY(RunTool(first, create));
  state->group_created = true;
  return SaveState(layout_, *state);
}

DevResult<> Cluster::Await(const State& state, std::chrono::milliseconds at_most,
                           const std::function<DevResult<std::string>()>& waits_for) {
  const Deferral deferral;
  const auto until = std::chrono::steady_clock::now() + at_most;
  // A call waits for a stalled master.
  const client::Cancellation wanted([until] { return !Interrupted() && std::chrono::steady_clock::now() <= until; });
  const client::Cancellation::Scope scope(wanted);
  do {
    for (const Member& member : state.members) {
      if (!started_.contains(member.name)) continue;
      PICKET_TRY(CheckRunning(member));
    }
    PICKET_ASSIGN(what, waits_for());
    if (what.empty()) return {};
    waits_for_(what);
    if (std::chrono::steady_clock::now() > until) {
      return DevFail(kExitUnavailable, "",
                     fmt::format("timed out waiting for {}; see the logs that picket dev status names", what));
    }
  } while (WaitFor(kGroupPollPeriod));
  return DevFail(kExitInterrupted, "", "interrupted; picket dev up continues from here");
}

std::set<std::string> Cluster::ActiveMasters(const std::vector<MemberStatus>& members) const {
  const bool group = std::ranges::any_of(members, &Member::is_etcd, &MemberStatus::member);
  std::set<std::string> active;
  if (const auto state = LoadState(layout_); group && state && state->secure) {
    const auto info = client::ListMasters(ClientOptionsOf(layout_, *state, kGroupStatusTimeoutMs));
    for (const Member& master : state->WithRole("master")) {
      if (info && info->active.ends_with(fmt::format(":{}", master.port))) active.insert(master.name);
    }
    return active;
  }
  for (const MemberStatus& status : members) {
    if (status.member.role != "master" || status.run != MemberStatus::Run::kRunning) continue;
    // A paused master would only make the request time out.
    if (!group ||
        (!IsPaused(status.process) && GetMetrics(status.member.http_port).contains("\npicket_group_active 1\n"))) {
      active.insert(status.member.name);
    }
  }
  return active;
}

}  // namespace picket::cli::dev
