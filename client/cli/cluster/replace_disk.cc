// picket cluster replace-disk: a new chunkserver in the place of one that has lost all its disks. The master forgets
// the old one by itself (ServerAdmin::ForgetReplaced).
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <thread>

#include "client/blocking/error_map.h"
#include "client/blocking/settings.h"
#include "client/cli/cluster/commands.h"
#include "client/cli/cluster/config_edit.h"
#include "client/cli/cluster/disks.h"
#include "client/cli/cluster/local_servers.h"
#include "client/cli/cluster/network.h"
#include "client/cli/cluster/roles.h"
#include "client/cli/cluster/setup_steps.h"
#include "client/cli/security/invitation_input.h"
#include "common/base/text_input.h"
#include "common/security/credentials.h"

namespace picket::cli::setup {
namespace {

// A server notices within this time that its disk is gone.
constexpr std::chrono::seconds kDiskNoticeTime{25};

// An empty mount point is also what a disk looks like that is merely not mounted.
void CheckNotSystemDisk(Machine& machine, const std::string& directory) {
  const std::string disk = std::filesystem::path(directory).parent_path();
  const auto system = StatLocal("/", /*follow_symlink=*/true);
  const auto status = StatLocal(PathExists(directory) ? directory : disk, /*follow_symlink=*/true);
  if (!machine.host.has_systemd() || !system || !status || status->identity.first != system->identity.first) return;
  machine.plan.Refuse(kExitUnavailable, disk,
                      "is on the file system of the operating system; mount the new disk, or name it with --disk");
}

// The server may have disks that `picket disk add` gave it and that its configuration does not list.
void CheckServesNothing(Machine& machine, const ServerSetup& server) {
  const auto http = ParseEndpoint(server.Value("http"));
  const auto end = std::chrono::steady_clock::now() + kDiskNoticeTime;
  while (http && server.service().IsRunning() && CheckHealthz(*http)) {
    if (std::chrono::steady_clock::now() >= end) {
      return machine.plan.Refuse(kExitConflict, server.service().unit,
                                 "still has a disk that works; give it the new one with picket disk add");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
}

// Returns the directories that have to be created.
std::vector<std::string> CheckReplacement(Machine& machine, const std::vector<std::string>& configured,
                                          const std::vector<std::string>& wanted) {
  for (const std::string& directory : configured) {
    const std::string old = OwnerOf(directory).server;
    if (old.empty() || std::ranges::count(wanted, directory) > 0) continue;
    machine.plan.Refuse(kExitConflict, directory,
                        fmt::format("still holds chunkserver {}; add a further disk with picket disk add, or if this "
                                    "one has failed, unmount it first",
                                    old));
  }
  std::vector<std::string> empty;
  for (const std::string& directory : wanted) {
    const DirectoryOwner owner = OwnerOf(directory);
    if (owner.role.empty()) {
      CheckDataDirectory(machine, directory, "chunkserver");
      empty.push_back(directory);
    } else if (owner.server != OwnerOf(wanted.front()).server) {
      machine.plan.Refuse(
          kExitConflict, directory,
          fmt::format("still holds chunkserver {}; give that server the new disk with picket disk add", owner.server));
    }
  }
  return empty;
}

// From the input, or else made by the user who runs the command. That one is empty in a dry run.
DevResult<std::string> ObtainInvitation(Context& context, const Machine& machine, const std::string& source) {
  const auto invite = [&machine](bool dry_run) {
    std::vector<std::string> command = {machine.host.cli, "cluster",  "invite",       "chunkserver",
                                        "--expires=1h",   "--master", machine.masters};
    if (dry_run) command.emplace_back("--dry-run");
    return RunAs(machine.host.user, command);
  };
  if (source != "-" || isatty(STDIN_FILENO) == 0 || !invite(/*dry_run=*/true)) {
    auto text = ReadInvitation(context, source);
    if (!text) return FailWith(text.error());
    if (!TrimSpace(*text).empty()) return std::move(*text);
  }
  auto made = invite(machine.options.dry_run);
  if (made) return machine.options.dry_run ? std::string() : std::move(*made);
  return DevFail(kExitPermission, "",
                 fmt::format("the new chunkserver needs an invitation, and {} cannot make one ({}); give the output of "
                             "picket cluster invite chunkserver on standard input",
                             machine.host.user.name, made.error().text));
}

// Only the machine's own masters are asked, so that an invitation of another cluster is refused.
DevResult<> TakeInvitation(Machine& machine, const std::string& text) {
  const auto invitation = ParseInvitation(text);
  if (!invitation) return FailWith(client::Public(invitation.error()));
  if (std::ranges::count(invitation->machine_roles(), proto::Principal::CHUNKSERVER) == 0) {
    return DevFail(
        kExitPermission, "",
        "this invitation is not for a chunkserver's machine; make one with picket cluster invite chunkserver");
  }
  const auto offer = client::CheckMachineInvitation(Applicant(machine, text));
  if (!offer) {
    auto refusal = FailWith(offer.error());
    if (refusal.error().code == kExitUnavailable) refusal.error().text += kOtherMastersHint;
    return refusal;
  }
  machine.cluster_id = offer->cluster_id;
  machine.masters = offer->masters;
  machine.redeem = [&machine, text](const std::string& role) { return RedeemFor(machine, text, role); };
  return {};
}

// The drop-in comes first, because a repeat sees only from the configuration that the disks have changed.
DevResult<> PlanNewSettings(Machine& machine, const ServerSetup& server, const std::vector<std::string>& wanted,
                            bool other_disks) {
  // The masters that the old server had learned were on its disk.
  std::map<std::string, std::string> settings = {{"master", TomlQuote(machine.masters)}};
  if (other_disks) {
    settings["dir"] = TomlQuote(wanted.front());
    settings["disks"] = TomlList({wanted.begin() + 1, wanted.end()});
  }
  const std::string drop_in = server.service().DropInPath("disks.conf");
  if (other_disks && machine.host.has_systemd()) {
    machine.plan.Add("Write " + drop_in, [&machine, drop_in] {
      const std::string text = DiskDropIn(machine.host, machine.options.disks);
      return PathExists(drop_in) ? ReplaceFile(drop_in, text) : EnsureFile(drop_in, text, machine.host.self, 0644);
    });
  }
  const std::string& path = server.config_path();
  PICKET_ASSIGN(text, WithSettings(FileText(path), settings, path));
  if (text != FileText(path)) machine.plan.Add("Update " + path, [path, text] { return ReplaceFile(path, text); });
  return {};
}

DevResult<> PlanReplacement(Context& context, Machine& machine, const std::string& source, bool* replaces) {
  SetupOptions& options = machine.options;
  options.roles = {"chunkserver"};
  const ServerSetup server(machine, "chunkserver");
  if (!server.is_configured()) {
    return DevFail(kExitNotFound, server.config_path(),
                   "does not exist; set up a chunkserver with picket cluster join");
  }
  std::vector<std::string> configured = server.Values("disks");
  configured.insert(configured.begin(), server.Value("dir"));
  std::vector<std::string> wanted = options.disks;
  for (std::string& directory : wanted) directory += "/picket";
  const bool named = !wanted.empty();
  if (!named) {
    wanted = configured;
    for (const std::string& directory : wanted) options.disks.push_back(std::filesystem::path(directory).parent_path());
  }
  const LocalServers local = FindLocalServers(machine.host);
  options.address = local.address;
  const std::string own = fmt::format("{}", fmt::join(server.Values("master"), ","));
  const auto masters =
      ParseMasterList(context.options.master.empty() ? own : context.options.master, client::kDefaultMasterPort);
  if (!masters) return FailWith(client::Public(masters.error()));
  machine.masters = MergeMasters(masters->ToString(), local.masters);
  if (!CheckDisks(machine)) return {};
  const std::vector<std::string> empty = CheckReplacement(machine, configured, wanted);
  for (const std::string& directory : empty) {
    if (!named) CheckNotSystemDisk(machine, directory);
  }
  const std::string first = wanted.front();
  const DirectoryOwner present = OwnerOf(first);
  if (!context.HasFailed() && present.role.empty()) CheckServesNothing(machine, server);
  if (context.HasFailed()) return {};

  machine.cluster_id = present.cluster_id;
  *replaces = !empty.empty() || wanted != configured;
  if (!*replaces) {
    machine.plan.Warn(first, fmt::format("already holds chunkserver {}, which is only started; if this is the failed "
                                         "disk, mount the new one in its place first",
                                         present.server));
  } else {
    PICKET_ASSIGN(invitation, ObtainInvitation(context, machine, source));
    if (!invitation.empty()) PICKET_TRY(TakeInvitation(machine, invitation));
    if (!present.role.empty()) CheckDataDirectory(machine, first, "chunkserver");
    PlanStateDirectory(machine);
    machine.plan.Add("Stop " + server.service().unit, [server] { return server.service().Stop(); });
    PICKET_TRY(PlanNewSettings(machine, server, wanted, wanted != configured));
    for (const std::string& directory : empty) {
      machine.plan.Add("Create the data directory " + directory,
                       [=, &machine] { return CreateDataDirectory(machine, server.program(), first, directory); });
    }
  }
  machine.plan.Add("Start " + server.service().unit, [server] { return server.service().Start(); });
  machine.plan.AddWait("Wait until the chunkserver is healthy", [server] { return server.AwaitHealthy(); });
  return {};
}

}  // namespace

void ReplaceDisk(Context& context, SetupOptions options, const std::string& source) {
  Machine machine(context, std::move(options));
  bool replaces = false;
  if (!SetUp(context, machine, [&] { return PlanReplacement(context, machine, source, &replaces); })) return;
  if (!replaces) return;
  context.out.Print(
      "The master copies the lost replicas again, and forgets the old chunkserver once no chunk is missing.\n"
      "To follow that, where you are logged in:\n  picket cluster status\n");
}

}  // namespace picket::cli::setup
