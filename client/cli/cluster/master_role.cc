// Sets up a master and its etcd member.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>

#include "client/cli/cluster/disks.h"
#include "client/cli/cluster/network.h"
#include "client/cli/cluster/old_master.h"
#include "client/cli/cluster/restore_steps.h"
#include "client/cli/cluster/roles.h"
#include "client/cli/launch/etcd_program.h"
#include "client/cli/output/text.h"
#include "client/core/credentials/credential_keeper.h"
#include "common/base/text_input.h"
#include "common/env/posix/process/config_file.h"
#include "common/identity/restore_report_text.h"
#include "common/security/credentials.h"

namespace picket::cli::setup {
namespace {

std::string CopiedSoFar(const std::string& directory) {
  uint64_t bytes = 0;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    if (const auto status = StatLocal(at->path(), /*follow_symlink=*/false)) bytes += status->length;
  }
  return ", " + HumanBytes(bytes) + " in the directory";
}

// Each step keeps a copy.
constexpr char kDefaultSuperuser[] = "admin";

class MasterSetup {
 public:
  explicit MasterSetup(Machine& machine) : machine_(machine), server_(machine, "master") {
    server_.Set("dir", machine.host.StatePath("master"));
    server_.Set("backup_dir", machine.host.StatePath("backups"));
    server_.Set("etcd_ca", machine.options.etcd_ca, ServerSetup::Mismatch::kRefuse);
    server_.Set("etcd_identity", machine.options.etcd_identity, ServerSetup::Mismatch::kRefuse);
    dir_ = server_.Value("dir");
    etcd_ = EtcdService(machine.host, dir_);
  }

  ServerSetup PlanFirst() {
    SetupPlan& plan = machine_.plan;
    server_.Set("etcd", machine_.options.etcd, ServerSetup::Mismatch::kRefuse);
    machine_.cluster_id = OwnerOf(dir_).cluster_id;
    const bool is_new = machine_.cluster_id.empty();
    CheckDataDirectory(machine_, dir_, "master");
    CheckEtcd();
    if (is_new) {
      PlanInit();
    } else if (!PathExists(fmt::format("{}/{}", dir_, kSecurityDir))) {
      plan.Refuse(kExitConflict, dir_,
                  "holds a cluster without TLS; run picket admin security enable first, or after a restore put the "
                  "CA's key at security/authority.pem");
    }
    if (!is_new) CheckNotReplaced();
    PlanGroupOfOne();
    if (is_new || PathExists(first_credentials())) PlanLogin();
    return server_;
  }

  void PlanRestored() {
    const SetupOptions& options = machine_.options;
    machine_.cluster_id = OwnerOf(dir_).cluster_id;
    CheckDataDirectory(machine_, dir_, "master");
    PlanRestoreOfMetadata(machine_, server_, etcd_);
    if (options.restore.ca.empty()) {
      server_.PlanStart();
    } else {
      server_.Set("etcd", options.etcd, ServerSetup::Mismatch::kRefuse);
      CheckEtcd();
      machine_.plan.Add(options.superuser.empty() ? "Issue credentials to a superuser of the cluster"
                                                  : fmt::format("Make {} a superuser", options.superuser),
                        [*this] { return IssueRestoredCredentials(); });
      PlanGroupOfOne();
      PlanLogin();
    }
    PlanEndOfRestore(machine_, server_);
  }

  void PlanGroupOfOne() {
    SetupPlan& plan = machine_.plan;
    const bool is_member = FileText(dir_ + "/group").contains("member");
    if (manages_etcd() && !is_member) {
      plan.Add("Issue etcd's certificates", [*this] { return ConfigureMember({"group", "init-etcd"}, ""); });
    }
    if (manages_etcd()) PlanEtcdStart([*this, is_member] { return is_member ? etcd_.Start() : StartEtcdForGroup(); });
    if (!is_member) {
      plan.Add(
          server_.service().IsRunning() ? "Stop the single master, and make it a group" : "Create the group of masters",
          [*this] { return CreateGroup(); });
    }
    PlanMasterStart();
  }

  bool PlanJoin(const client::JoiningMachine& joining, const std::optional<client::JoinOffer>& offer) {
    if (offer && !offer->etcd_managed) server_.Set("etcd", fmt::format("{}", fmt::join(offer->etcd, ",")));
    CheckDataDirectory(machine_, dir_, "master");
    if (offer) CheckNotOfOtherGroup(offer->group_id);
    if (!offer && !OwnerOf(dir_).role.empty()) CheckNotReplaced(machine_.masters);
    CheckEtcd();
    const bool joined = server_.is_configured() && !OwnerOf(dir_).role.empty() &&
                        (!manages_etcd() || PathExists(etcd_.environment_file));
    if (!joined || (offer && manages_etcd() && MayHaveLostEtcdMember(*offer))) {
      if (offer && manages_etcd()) {
        CheckEtcdReachable(offer->etcd);
        CheckEtcdCanJoin(offer->etcd_version);
      }
      machine_.plan.Add(
          "Join the group, and copy its metadata to " + dir_,
          [*this, joining]() -> DevResult<> {
            PICKET_TRY(server_.service().Stop());
            return ConfigureMember(
                {"group", "join", "--join", "-", "--token", machine_.token_file(), "--master", machine_.masters},
                joining.invitation);
          },
          [directory = dir_] { return CopiedSoFar(directory); });
    }
    if (manages_etcd()) {
      PlanEtcdStart([*this, joined]() -> DevResult<> {
        PICKET_TRY(etcd_.Start());
        // An existing member that fails must not keep the machine's other servers from starting.
        return joined ? DevResult<>() : AwaitEtcd();
      });
    }
    PlanMasterStart();
    if (offer) machine_.plan.AddWait("Wait until it has caught up", [*this, joining] { return AwaitMember(joining); });
    return !joined;
  }

 private:
  bool manages_etcd() const { return server_.Value("etcd").empty(); }
  // Not the default of `init`, where the operator of a master that was set up by hand may keep credentials.
  std::string first_credentials() const { return dir_ + "/first-login"; }
  std::string etcd_data() const { return etcd_.Variable("ETCD_DATA_DIR"); }

  void CheckNotReplaced(const std::string& named = "") const {
    const MasterStanding standing = CheckLocalMaster(machine_, named);
    if (standing.kind != MasterStanding::Kind::kReplaced) return;
    machine_.plan.Refuse(
        kExitConflict, dir_,
        fmt::format("holds a master that has been replaced: {}; {}", standing.cause, AdviceForOldMaster(machine_)));
  }

  // As that of a master from before a restore, which must not be started again.
  void CheckNotOfOtherGroup(const std::string& group) const {
    if (OwnerOf(dir_).cluster_id != machine_.cluster_id || FileText(dir_ + "/group").contains(group)) return;
    machine_.plan.Refuse(kExitConflict, dir_,
                         fmt::format("holds a master that is not in group {}, as one from before a restore; stop "
                                     "picket-master and picket-etcd, and move this directory and {} away",
                                     group, machine_.host.StatePath("etcd")));
  }

  // The group drops an etcd member that has never started. A voter with its data is only started, because joining again
  // needs a quorum, which may depend on that voter.
  bool MayHaveLostEtcdMember(const client::JoinOffer& offer) const {
    if (offer.waiting_for.empty() || etcd_.IsRunning()) return false;
    return std::ranges::count(offer.etcd, machine_.At("etcd").ToString()) == 0 || !PathExists(etcd_data());
  }

  DevResult<> RunTool(std::vector<std::string> args, const std::string& input = "") const {
    PICKET_TRY(EnsureDirectory(dir_, machine_.host.server, 0700));
    args.insert(args.begin(), server_.program());
    args.insert(args.end(), {"--dir", dir_});
    PICKET_TRY(RunAs(machine_.host.server, args, input,
                     [this](LastMessage message) { machine_.plan.Explain(std::move(message)); }));
    return {};
  }

  void CheckEtcd() const {
    if (!manages_etcd()) {
      if (server_.Value("etcd_ca").empty() || server_.Value("etcd_identity").empty()) {
        machine_.plan.Refuse(kExitUsage, "", "this cluster uses your own etcd; give --etcd-ca and --etcd-identity");
      }
      return CheckEtcdReachable(SplitHostList(server_.Value("etcd")));
    }
    if (etcd_.command.front().empty()) {
      machine_.plan.Refuse(kExitNotFound, "etcd", "is missing, and a master needs it; install the package etcd-server");
    } else {
      CheckEtcdVersion(etcd_.command.front());
    }
    if (etcd_.IsRunning()) return;
    for (const char* name : {"etcd", "etcd-peer"}) CheckPortFree(machine_, name, machine_.At(name).port);
  }

  void CheckEtcdVersion(const std::string& program) const {
    const auto old = dev::ShortcomingOfEtcdProgram(program);
    if (!old) return;
    // A machine that has its member already must still be able to start its servers.
    if (old->prevents_joins && !PathExists(etcd_.environment_file)) {
      machine_.plan.Refuse(kExitFailure, program, old->text);
    } else {
      machine_.plan.Warn(program, old->text);
    }
  }

  void CheckEtcdCanJoin(const std::string& oldest) const {
    const std::string& program = etcd_.command.front();
    const std::string why = program.empty() ? "" : WhyEtcdCannotJoin(dev::VersionOfEtcdProgram(program), oldest);
    if (!why.empty()) machine_.plan.Refuse(kExitFailure, program, "has " + why);
  }

  // A minority may be down.
  void CheckEtcdReachable(const std::vector<std::string>& members) const {
    constexpr uint16_t kDefaultPort = 2379;
    std::vector<DevError> failures;
    for (const std::string& member : members) {
      const auto at = ParseEndpoint(member.substr(member.contains("//") ? member.find("//") + 2 : 0), kDefaultPort);
      if (!at || (manages_etcd() && *at == machine_.At("etcd"))) continue;
      if (const auto reached = CheckReachable(*at); !reached) failures.push_back(reached.error());
    }
    for (const DevError& failure : failures) {
      if (failures.size() * 2 > members.size()) {
        machine_.plan.Refuse(failure.code, "etcd at " + failure.object, failure.text);
      } else {
        machine_.plan.Warn("etcd at " + failure.object, failure.text);
      }
    }
  }

  // Nobody becomes a superuser unless the operator has named them.
  DevResult<> IssueRestoredCredentials() const {
    std::vector<std::string> args = {"credentials", "--address", machine_.masters, "--out", first_credentials()};
    std::string user = machine_.options.superuser;
    if (!user.empty()) {
      args.emplace_back("--make-superuser");
    } else {
      PICKET_ASSIGN(names, RunAs(machine_.host.server,
                                 {"cat", fmt::format("{}/{}/{}", dir_, kSecurityDir, kRestoredSuperusersFile)}));
      const bool has_default = fmt::format("\n{}\n", names).contains(fmt::format("\n{}\n", kDefaultSuperuser));
      user = has_default ? kDefaultSuperuser : names.substr(0, names.find('\n'));
      if (user.empty()) return DevFail(kExitUsage, "", "the cluster has no superuser; name one with --superuser");
    }
    args.insert(args.end(), {"--user", user});
    PICKET_TRY(RunAs(machine_.host.server, {"rm", "-rf", first_credentials()}));
    return RunTool(std::move(args));
  }

  void PlanInit() const {
    const SetupOptions& options = machine_.options;
    server_.RefuseIfConfigured(dir_);
    std::vector<std::string> args = {"init",          "--secure",
                                     "--superuser",   options.superuser.empty() ? kDefaultSuperuser : options.superuser,
                                     "--address",     machine_.masters,
                                     "--credentials", first_credentials()};
    // The servers' user need not be able to read the operator's file.
    const auto ca = options.ca.empty() ? std::string() : ReadConfigFile(options.ca);
    if (!ca) return machine_.plan.Refuse(kExitUsage, "--ca", ca.error().message);
    if (!options.ca.empty()) args.insert(args.end(), {"--ca", "/dev/stdin"});
    machine_.plan.Add("Create the cluster in " + dir_, [*this, args, ca]() -> DevResult<> {
      PICKET_TRY(RunTool(args, *ca));
      machine_.cluster_id = OwnerOf(dir_).cluster_id;
      return {};
    });
  }

  // Runs a tool that may write etcd's settings.
  DevResult<> ConfigureMember(std::vector<std::string> args, const std::string& input) const {
    args.insert(args.end(), {"--address", machine_.At("master").ToString()});
    if (manages_etcd()) {
      const std::string data = machine_.host.StatePath("etcd");
      PICKET_TRY(etcd_.Stop());
      PICKET_TRY(EnsureDirectory(data, machine_.host.server, 0700));
      args.insert(args.end(), {"--etcd-data", data, "--etcd-listen", machine_.ip, "--etcd-client-port",
                               std::to_string(machine_.At("etcd").port), "--etcd-peer-port",
                               std::to_string(machine_.At("etcd-peer").port)});
    }
    return RunTool(std::move(args), input);
  }

  void PlanMasterStart() {
    std::string flags;
    for (const auto& [key, value] : machine_.options.settings["master"]) {
      flags += " --set " + ShellQuoted(fmt::format("master.{}={}", key, value));
    }
    if (!flags.empty()) machine_.plan.Warn("", "other masters do not inherit settings; join each with" + flags);
    server_.PlanStart();
    if (!manages_etcd()) return;
    // A master that has exited has given the cause, such as its removal.
    machine_.plan.AddWait("Check that etcd runs",
                          [*this] { return server_.service().IsRunning() ? AwaitEtcd() : DevResult<>(); });
  }

  DevResult<> AwaitEtcd() const {
    return etcd_.Await(machine_, [this] { return CheckReachable(machine_.At("etcd")); });
  }

  // An etcd that is stopped after it has created its log, but before it has written its first member there, never
  // elects a leader again. So a new data directory is marked until etcd has served, and a marked one is emptied. It
  // holds nothing of Picket's, because the group is created afterwards.
  DevResult<> StartEtcdForGroup() const {
    const Account& owner = machine_.host.server;
    const std::string data = etcd_data();
    if (!data.starts_with('/')) {
      return DevFail(kExitUsage, etcd_.environment_file, "needs ETCD_DATA_DIR with an absolute path, without quotes");
    }
    const std::string mark = data + "/has-not-served";
    if (!PathExists(data + "/member")) {
      PICKET_TRY(RunAs(owner, {"install", "--directory", "--mode=0700", "--", data, mark}));
      PICKET_TRY(RunAs(owner, {"sync", "--", data}));
    } else if (PathExists(mark) && !PathExists(dir_ + "/group")) {
      PICKET_TRY(RunAs(owner, {"rm", "-rf", "--", data + "/member"}));
    }
    PICKET_TRY(etcd_.Start());
    PICKET_TRY(
        etcd_.Await(machine_, [this] { return CheckEtcdServes(machine_.At("etcd"), dir_ + "/etcd/member.pem"); }));
    PICKET_TRY(RunAs(owner, {"rm", "-df", "--", mark}));
    return {};
  }

  void PlanEtcdStart(SetupPlan::Action start) const {
    if (dir_ != machine_.host.StatePath("master")) {
      PlanDropIn(machine_, etcd_, "master.conf",
                 fmt::format("[Unit]\nRequiresMountsFor={}\n[Service]\nEnvironmentFile=\nEnvironmentFile={}\n", dir_,
                             etcd_.environment_file));
    }
    machine_.plan.Add("Start " + etcd_.unit, std::move(start));
  }

  DevResult<> CreateGroup() const {
    PICKET_TRY(server_.service().Stop());
    if (manages_etcd()) return RunTool({"group", "create"});
    return RunTool({"group", "create", "--etcd", server_.Value("etcd"), "--etcd-ca", server_.Value("etcd_ca"),
                    "--etcd-identity", server_.Value("etcd_identity")});
  }

  DevResult<> AwaitMember(client::JoiningMachine joining) const {
    if (!server_.service().IsRunning()) return server_.AwaitHealthy();
    joining.token = FileText(machine_.token_file());
    const auto ready = [&]() -> DevResult<> {
      // Any master may take over meanwhile, this one too.
      joining.masters = MergeMasters(MergeMasters(machine_.masters, joining.master_address), joining.masters);
      const auto offer = client::CheckMachineInvitation(joining);
      if (!offer) return FailWith(offer.error());
      machine_.masters = offer->masters;
      if (!offer->waiting_for.empty()) return DevFail(kExitUnavailable, "", offer->waiting_for);
      return {};
    };
    return (manages_etcd() ? etcd_ : server_.service()).Await(machine_, ready);
  }

  void PlanLogin() const {
    const Account& user = machine_.host.user;
    if (!RunAs(user, {"test", "-w", user.home})) {
      machine_.plan.Refuse(kExitPermission, user.name,
                           "has no writable home directory for the credentials; create one");
    }
    machine_.plan.Add(fmt::format("Log {} in as the superuser", user.name), [*this] { return LogIn(); });
  }

  // Moves the credentials that `init` has made to the user. Each account touches only its own files, so that a link
  // gains neither of them anything.
  DevResult<> LogIn() const {
    const Host& host = machine_.host;
    const std::string source = first_credentials();
    const std::string copy = host.ConfigPath(".superuser");
    const std::string key = fmt::format("{}/{}", source, kIdentityPem);
    if (PathExists(key)) {
      PICKET_TRY(RunAs(host.self, {"rm", "-rf", copy}));
      PICKET_TRY(EnsureDirectory(copy, host.self, 0711));
      for (const std::string_view name : {kTrustedPem, kIdentityPem}) {
        PICKET_ASSIGN(text, RunAs(host.server, {"cat", fmt::format("{}/{}", source, name)}));
        PICKET_TRY(EnsureFile(fmt::format("{}/{}", copy, name), text, host.user, 0600));
      }
      const auto done = RunAs(host.user, {host.cli, "login", "--master", machine_.masters, copy});
      PICKET_TRY(RunAs(host.self, {"rm", "-r", copy}));
      if (!done) return std::unexpected(done.error());
    }
    PICKET_TRY(RunAs(host.server, {"rm", "-rf", key, source}));
    return {};
  }

  Machine& machine_;
  ServerSetup server_;
  std::string dir_;
  Service etcd_;
};

}  // namespace

Service EtcdService(const Host& host, const std::string& master_dir) {
  return {&host, "picket-etcd", {dev::FindEtcdProgram().value_or("")}, master_dir + "/etcd/etcd.env"};
}

ServerSetup PlanFirstMaster(Machine& machine) { return MasterSetup(machine).PlanFirst(); }

void PlanRestoredMaster(Machine& machine) { MasterSetup(machine).PlanRestored(); }

bool PlanJoiningMaster(Machine& machine, const client::JoiningMachine& joining,
                       const std::optional<client::JoinOffer>& offer) {
  return MasterSetup(machine).PlanJoin(joining, offer);
}

}  // namespace picket::cli::setup
