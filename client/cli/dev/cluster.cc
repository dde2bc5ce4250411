#include "client/cli/dev/cluster.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

#include "client/cli/dev/etcd.h"
#include "client/cli/dev/registration_watch.h"
#include "client/cli/dev/server_config.h"
#include "client/cli/launch/etcd_program.h"
#include "client/cli/launch/ports.h"
#include "common/base/error.h"

namespace picket::cli::dev {
namespace {

namespace fs = std::filesystem;

constexpr size_t kDefaultChunkservers = 3;
constexpr auto kStopGrace = std::chrono::seconds(15);
constexpr auto kGatewayStopGrace = std::chrono::seconds(30);  // above its default drain_timeout

DevResult<std::string> ServerProgram(const std::string& role) {
  if (auto program = FindServerProgram(role)) return *program;
  return DevFail(kExitFailure, "picket-" + role, "not found next to this program; build or install all of Picket");
}

}  // namespace

std::string_view RunName(MemberStatus::Run run) {
  switch (run) {
    case MemberStatus::Run::kRunning:
      return "running";
    case MemberStatus::Run::kDead:
      return "dead";
    case MemberStatus::Run::kStopped:
      return "stopped";
  }
  return "";
}

std::string MasterAddresses(const std::vector<MemberStatus>& members) {
  State state;
  for (const MemberStatus& status : members) state.members.push_back(status.member);
  return state.Addresses("master");
}

DevResult<> Cluster::Up(const UpOptions& options) {
  started_.clear();
  if (std::error_code error; !fs::exists(layout_.state_file(), error)) {
    // A new cluster that cannot be made leaves no directory behind.
    State trial{.settings = options.settings};
    trial.Grow(0);
    if (auto possible = CheckGroup(options, trial); !possible) return possible;
  }
  if (auto made = MakeDirectory(); !made) return made;
  auto lock = LockState(layout_);
  if (!lock) return std::unexpected(lock.error());
  auto state = LoadState(layout_);
  if (!state) return std::unexpected(state.error());

  const size_t present = state->chunkservers();
  if (options.chunkservers != 0 && options.chunkservers < present) {
    return DevFail(kExitConflict, layout_.directory(),
                   fmt::format("this cluster has {} chunkservers; picket dev wipe, then make a smaller one", present));
  }
  if (options.secure && !state->secure && HasDirectory(state->master())) {
    return DevFail(kExitConflict, layout_.directory(),
                   "this cluster was made without --secure; picket dev down and picket dev wipe, or choose another --dir");
  }
  state->secure = state->secure || options.secure;
  state->etcd_peer_tls = state->etcd_peer_tls || state->secure;
  if (!options.admit.empty()) state->admit = options.admit;
  const auto earlier_settings = state->settings;
  for (const auto& [role, settings] : options.settings) {
    for (const auto& [key, value] : settings) state->settings[role][key] = value;
  }
  if (auto possible = CheckGroup(options, *state); !possible) return possible;
  for (const auto& [role, settings] : options.settings) {
    const bool starts_one = role == "gateway" && options.gateways > state->gateways();
    if (auto valid = starts_one ? DevResult<>() : CheckSettings(*state, role); !valid) return valid;
  }
  state->Grow(options.chunkservers != 0 ? options.chunkservers : present > 0 ? present : kDefaultChunkservers);
  if (options.gateways) {
    // Checked before the state is saved, or every later `up` would fail too.
    if (const auto program = ServerProgram("gateway"); !program && *options.gateways > 0) {
      return std::unexpected(program.error());
    }
    PICKET_TRY(StopAll(state->ResizeGateways(*options.gateways)));
  }
  if (auto grown = GrowGroup(options, &*state); !grown) return grown;
  if (auto applied = ApplyAdmission(&*state); !applied) return applied;
  if (auto chosen = ChoosePorts(&*state); !chosen) return chosen;
  if (auto saved = SaveState(layout_, *state); !saved) return saved;
  if (auto written = WriteConfigs(*state); !written) return written;
  auto started = StartAll(&*state, options.wait_at_most);
  if (started || started.error().goes_on) return started;
  StopStarted(*state, &started.error());
  // They may be the cause, and would make every later `up` fail too.
  if (std::exchange(state->settings, earlier_settings) != earlier_settings && SaveState(layout_, *state) &&
      WriteConfigs(*state)) {
    started.error().text += "; the values of --set were not stored";
  }
  return started;
}

DevResult<> Cluster::CheckSettings(const State& state, const std::string& role) const {
  const auto runs = [&](const Member& one) {
    return one.role == role && StatusOf(one).run == MemberStatus::Run::kRunning;
  };
  const auto running = std::ranges::find_if(state.members, runs);
  // The files of a secure server do not exist before its first start.
  const bool no_gateway = role == "gateway" && state.gateways() == 0 && !state.secure;
  const auto program = FindServerProgram(role);
  if (!program || (running == state.members.end() && !no_gateway)) return {};
  const std::string file = layout_.config("trial");
  const std::string log = layout_.log("trial");
  const auto written = WriteFile(file, ServerConfig(layout_, state, no_gateway ? Member{role, role} : *running));
  const auto status = written ? RunProcess(*program, {"--check-config", "--config", file}, log)
                              : std::unexpected(written.error());
  std::string cause = LastLine(log);
  unlink(file.c_str());
  unlink(log.c_str());
  if (!status) return std::unexpected(status.error());
  if (*status == 0) return {};
  if (const size_t at = cause.find(file); at != std::string::npos) {
    cause.erase(0, cause.find(' ', at + file.size()) + 1);
  }
  return DevFail(kExitFailure, "the settings of the " + role, cause + "; nothing was stored");
}

DevResult<> Cluster::StartAll(State* state, std::chrono::milliseconds wait_at_most) {
  if (auto reissued = ReissueIfDue(*state); !reissued) return reissued;
  if (state->is_group()) {
    if (auto started = StartGroup(state, wait_at_most); !started) return started;
  }
  for (const Member& member : state->members) {
    if (state->is_group() && (member.role == "master" || member.is_etcd())) continue;
    if (auto started = StartIfStopped(*state, member); !started) return started;
  }
  if (state->secure) KeepCaCopy(*state);
  if (auto logged_in = LogIn(*state); !logged_in) return logged_in;
  return AwaitRegistered(*state, wait_at_most);
}

// What a start that failed has begun does not stay behind; what ran before goes on.
void Cluster::StopStarted(const State& state, DevError* error) {
  std::vector<std::string> names;
  for (const Member& member : state.members) {
    if (!started_.contains(member.name)) continue;
    const MemberStatus status = StatusOf(member);
    if (status.run == MemberStatus::Run::kRunning) {
      StopProcesses({status.process}, kStopGrace);
      names.push_back(member.name);
    }
    unlink(layout_.pid_file(member.name).c_str());
  }
  if (!names.empty()) error->text += fmt::format("; stopped again: {}", fmt::join(names, ", "));
}

DevResult<bool> Cluster::Down() {
  const auto state = LoadState(layout_);
  if (!state) return std::unexpected(state.error());
  auto lock = LockState(layout_);
  if (!lock) return std::unexpected(lock.error());
  return StopAll(state->members);
}

DevResult<std::vector<MemberStatus>> Cluster::Status() const {
  const auto state = LoadState(layout_);
  if (!state) return std::unexpected(state.error());
  std::vector<MemberStatus> all;
  for (const Member& member : state->members) all.push_back(StatusOf(member));
  return all;
}

DevResult<> Cluster::Wipe() {
  const auto state = LoadState(layout_);
  if (!state) return std::unexpected(state.error());
  auto lock = LockState(layout_);
  if (!lock) return std::unexpected(lock.error());
  for (const Member& member : state->members) {
    if (StatusOf(member).run == MemberStatus::Run::kRunning) {
      return DevFail(kExitConflict, layout_.directory(),
                     fmt::format("{} is running; first: picket dev down", member.name));
    }
  }
  LogOut();
  std::error_code error;
  for (std::string_view folder : Layout::kFolders) {
    fs::remove_all(layout_.directory() + "/" + std::string(folder), error);
    if (error) return DevFail(kExitFailure, layout_.directory(), error.message());
  }
  // The marker goes last: an interrupted wipe can be repeated.
  for (const std::string& file : {layout_.client_config(), layout_.lock_file(), layout_.state_file()}) {
    fs::remove(file, error);
  }
  // Not ours, not removed.
  if (!fs::is_empty(layout_.directory(), error)) {
    say_(fmt::format("{} holds other files, which were left alone", layout_.directory()));
  } else {
    fs::remove(layout_.directory(), error);
  }
  return {};
}

DevResult<> Cluster::MakeDirectory() {
  std::error_code error;
  fs::create_directories(layout_.directory(), error);
  if (error) return DevFail(kExitFailure, layout_.directory(), error.message());
  const auto state = LoadState(layout_);
  if (!state && state.error().code != kExitNotFound) return std::unexpected(state.error());
  if (!state) {
    State fresh;
    fresh.Grow(0);
    if (auto saved = SaveState(layout_, fresh); !saved) return saved;
  }
  for (std::string_view folder : Layout::kFolders) {
    fs::create_directories(layout_.directory() + "/" + std::string(folder), error);
    if (error) return DevFail(kExitFailure, layout_.directory(), error.message());
  }
  return {};
}

// A member keeps its port. If somebody else has taken the port of one that does not run, it gets another;
// servers that run and look for a master at its old port are stopped, to be started with the new one.
DevResult<> Cluster::ChoosePorts(State* state) {
  std::set<uint16_t> taken;
  for (const Member& member : state->members) {
    taken.insert({member.port, member.http_port, member.data_port, member.s3_port, member.plain_peer_port});
  }
  const auto keep_or_choose = [&taken](uint16_t* port) -> DevResult<> {
    if (*port != 0 && IsPortFreeSoon(*port)) return {};
    const auto chosen = ChoosePort(taken);
    if (!chosen) return std::unexpected(chosen.error());
    *port = *chosen;
    taken.insert(*chosen);
    return {};
  };
  bool master_moved = false;
  for (Member& member : state->members) {
    if (StatusOf(member).run == MemberStatus::Run::kRunning) continue;
    const uint16_t before = member.port;
    // The members of a replicated etcd have stored each other's peer addresses.
    const bool fixed_peer_port = member.is_etcd() && member.data_port != 0 && state->count("etcd") > 1;
    if (fixed_peer_port && !IsPortFreeSoon(member.data_port)) {
      return DevFail(kExitConflict, member.name,
                     fmt::format("another process listens on its peer address {}, which cannot change; stop that process",
                                 member.data_address()));
    }
    std::vector<uint16_t*> ports{&member.port};
    if (!member.is_etcd()) ports.push_back(&member.http_port);
    if (member.has_data_port() && !fixed_peer_port) ports.push_back(&member.data_port);
    if (member.is_gateway()) ports.push_back(&member.s3_port);
    for (uint16_t* port : ports) {
      if (auto chosen = keep_or_choose(port); !chosen) return chosen;
    }
    master_moved = master_moved || ((member.role == "master" || member.is_etcd()) && before != 0 && member.port != before);
  }
  if (master_moved) PICKET_TRY(StopAll(state->members));
  return {};
}

DevResult<> Cluster::WriteConfigs(const State& state) {
  for (const Member& member : state.members) {
    if (member.is_etcd()) continue;
    if (auto written = WriteFile(layout_.config(member.name), ServerConfig(layout_, state, member)); !written) {
      return written;
    }
  }
  return WriteFile(layout_.client_config(), ClientConfig(state));
}

bool Cluster::HasDirectory(const Member& member) const {
  std::error_code error;
  return fs::exists(layout_.data(member.name) + "/picket.toml", error) &&
         !fs::exists(layout_.unfinished_file(member.name), error);
}

DevResult<> Cluster::InitDirectory(const State& state, const Member& member) {
  if (state.secure && (member.is_gateway() || member.role == "chunkserver")) return Enrol(state, member);
  if (state.etcd_peer_tls && member.is_etcd()) return MakeEtcdCredentials();
  if (member.is_gateway() || member.is_etcd() || HasDirectory(member)) return {};
  std::error_code ignored;
  if (state.secure) fs::remove_all(layout_.credentials(), ignored);  // of a CA that is gone
  return MakeDataDirectory(member, InitArguments(layout_, state, member));
}

DevResult<> Cluster::MakeDataDirectory(const Member& member, const std::vector<std::string>& args) {
  const std::string directory = layout_.data(member.name);
  const std::string unfinished = layout_.unfinished_file(member.name);
  std::error_code error;
  // No server has ever run on a directory that is marked as unfinished.
  if (fs::exists(unfinished, error)) fs::remove_all(directory, error);
  if (!fs::exists(directory, error)) {
    if (auto marked = WriteFile(unfinished, ""); !marked) return marked;
  }
  say_(fmt::format("{}: making {}", member.name, directory));
  if (auto made = RunTool(member, args); !made) return made;
  fs::remove(unfinished, error);
  if (error) return DevFail(kExitFailure, unfinished, error.message());
  return {};
}

DevResult<> Cluster::RunTool(const Member& member, const std::vector<std::string>& args) {
  const auto program = ServerProgram(member.role);
  if (!program) return std::unexpected(program.error());
  const std::string log = layout_.log(member.name);
  const std::string verb = args[0] == "group" ? "group " + args[1] : args[0];
  waits_for_(verb == "init" ? member.name + " to create its directory" : fmt::format("{} of {}", verb, member.name));
  const auto status = RunProcess(*program, args, log);
  if (!status) return std::unexpected(status.error());
  if (*status == 0) return {};
  return DevFail(kExitFailure, member.name, fmt::format("{} failed ({}): {}; see {}", verb, *status, LastLine(log), log));
}

DevResult<> Cluster::Start(const State& state, const Member& member) {
  const auto program = member.is_etcd() ? FindEtcdProgram() : ServerProgram(member.role);
  if (!program) return std::unexpected(program.error());
  const std::vector<std::string> args = member.is_etcd() ? EtcdArguments(layout_, state, member)
                                                         : std::vector<std::string>{"--config", layout_.config(member.name)};
  started_[member.name] = std::chrono::steady_clock::now();
  const auto process = StartProcess(*program, args, layout_.log(member.name), life_, layout_.pid_file(member.name));
  if (!process) return std::unexpected(process.error());
  say_(fmt::format("{} starts at {}, pid {}", member.name, member.address(), process->pid));
  return {};
}

DevResult<> Cluster::StartIfStopped(const State& state, const Member& member) {
  if (StatusOf(member).run == MemberStatus::Run::kRunning) {
    say_(fmt::format("{} runs at {}", member.name, member.address()));
    return {};
  }
  if (auto ready = InitDirectory(state, member); !ready) return ready;
  return Start(state, member);
}

DevResult<> Cluster::CheckRunning(const Member& member) const {
  if (StatusOf(member).run == MemberStatus::Run::kRunning) return {};
  const std::string log = layout_.log(member.name);
  return DevFail(kExitFailure, member.name, fmt::format("exited during startup: {}; see {}", LastLine(log), log));
}

DevResult<> Cluster::AwaitRegistered(const State& state, std::chrono::milliseconds at_most) {
  const auto ended = [&]() -> DevResult<> {
    for (const Member& member : state.members) {
      if (auto running = CheckRunning(member); !running) return running;
    }
    return {};
  };
  return WaitUntilRegistered(state, ClientOptionsOf(layout_, state, 0), started_, at_most, ended, waits_for_);
}

MemberStatus Cluster::StatusOf(const Member& member) const {
  MemberStatus status{.member = member};
  const auto process = ReadPidFile(layout_.pid_file(member.name));
  if (!process) return status;
  status.process = *process;
  status.run = IsRunning(*process) ? MemberStatus::Run::kRunning : MemberStatus::Run::kDead;
  return status;
}

// The masters and then etcd last, so that none of the others sees it go.
DevResult<bool> Cluster::StopAll(const std::vector<Member>& members) {
  bool in_time = true;
  for (std::string_view role : {"gateway", "chunkserver", "master", "etcd"}) {
    std::vector<ProcessId> running;
    for (const Member& member : members) {
      const MemberStatus status = StatusOf(member);
      if (member.role != role || status.run != MemberStatus::Run::kRunning) continue;
      say_(fmt::format("{} stops, pid {}", member.name, status.process.pid));
      running.push_back(status.process);
    }
    if (running.empty()) continue;
    waits_for_(fmt::format("every {} in {} to stop", role, layout_.directory()));
    if (role != "etcd") {
      in_time = StopProcesses(running, role == "gateway" ? kGatewayStopGrace : kStopGrace) && in_time;
      continue;
    }
    // One at a time: a leader waits 7 s to hand over to a member that is stopping too.
    for (const ProcessId& etcd : running) in_time = StopProcesses({etcd}, kStopGrace) && in_time;
  }
  for (const Member& member : members) {
    const MemberStatus status = StatusOf(member);
    if (status.run == MemberStatus::Run::kRunning) {
      return DevFail(kExitFailure, member.name, fmt::format("pid {} cannot be stopped", status.process.pid));
    }
    unlink(layout_.pid_file(member.name).c_str());
  }
  return in_time;
}

}  // namespace picket::cli::dev
