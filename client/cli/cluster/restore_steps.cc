#include "client/cli/cluster/restore_steps.h"

#include <fmt/format.h>

#include <ctime>
#include <utility>
#include <vector>

#include "client/cli/cluster/disks.h"
#include "common/env/posix/process/config_file.h"

namespace picket::cli::setup {
namespace {

std::string RestoreMark(const Machine& machine) { return machine.host.StatePath("restore-unfinished"); }

// The account need not be able to read the operator's key files: `secret` is a copy, and the CA's key is the input.
DevResult<std::string> RunRestoreTool(Machine& machine, const Account& account, const ServerSetup& master,
                                      const std::string& secret, bool dry_run) {
  const RestoreSource& given = machine.options.restore;
  RestoreSource source = given;
  source.secret = secret;
  const auto ca = given.ca.empty() ? std::string() : ReadConfigFile(given.ca);
  if (!ca) return DevFail(kExitUsage, "--ca", ca.error().message);
  if (!given.ca.empty()) source.ca = "/dev/stdin";
  std::vector<std::string> args = source.ToolArguments();
  args.insert(args.begin(), master.program());
  args.insert(args.end(), {"--dir", master.Value("dir")});
  if (dry_run) args.emplace_back("--dry-run");
  auto report =
      RunAs(account, args, *ca, [&machine](LastMessage message) { machine.plan.Explain(std::move(message)); });
  if (report) return report;
  std::string& text = report.error().text;
  for (const auto& [used, original] : {std::pair(source.secret, given.secret), std::pair(source.ca, given.ca)}) {
    if (const size_t at = text.find(used); at != std::string::npos) text.replace(at, used.size(), original);
  }
  return report;
}

DevResult<> RestoreWithCopiedSecret(Machine& machine, const ServerSetup& master, const std::string& copy) {
  const Account& owner = machine.host.server;
  const auto secret = ReadConfigFile(machine.options.restore.secret);
  if (!secret) return DevFail(kExitUsage, "--secret", secret.error().message);
  PICKET_TRY(EnsureFile(copy, *secret, owner, 0600));
  PICKET_TRY(EnsureFile(RestoreMark(machine), "", owner, 0644));
  PICKET_TRY(EnsureDirectory(master.Value("dir"), owner, 0700));
  PICKET_TRY(RunRestoreTool(machine, owner, master, copy, /*dry_run=*/false));
  return {};
}

DevResult<> RestoreMetadata(Machine& machine, const ServerSetup& master) {
  const Account& owner = machine.host.server;
  const std::string copy = machine.host.StatePath("restore-secret");
  PICKET_TRY(RunAs(owner, {"rm", "-f", "--", copy}));
  auto restored = RestoreWithCopiedSecret(machine, master, copy);
  PICKET_TRY(RunAs(owner, {"rm", "-f", "--", copy}));
  machine.cluster_id = OwnerOf(master.Value("dir")).cluster_id;
  if (machine.cluster_id.empty()) {
    std::ignore = RunAs(owner, {"rm", "-df", "--", RestoreMark(machine), master.Value("dir")});
  }
  return restored;
}

// The journal of the lost group cannot continue the restored metadata. It is kept for the operator.
DevResult<> SetOldEtcdAside(const Machine& machine, const Service& etcd) {
  const std::string data = machine.host.StatePath("etcd");
  PICKET_TRY(etcd.Stop());
  PICKET_TRY(RunAs(machine.host.server, {"mv", "-T", "--", data, fmt::format("{}.lost-{}", data, std::time(nullptr))}));
  return {};
}

}  // namespace

void PlanRestoreOfMetadata(Machine& machine, const ServerSetup& master, const Service& etcd) {
  const std::string dir = master.Value("dir");
  const RestoreSource& source = machine.options.restore;
  const bool restored = !OwnerOf(dir).role.empty();
  if (restored && !PathExists(RestoreMark(machine))) {
    return machine.plan.Refuse(kExitConflict, dir,
                               "already holds a master; if its metadata are lost, stop it and move that directory "
                               "away; 'picket cluster restore-report' shows the last restore");
  }
  if (!restored) {
    for (const std::string& file : {source.secret, source.ca}) {
      if (!file.empty() && !ReadConfigFile(file)) {
        return machine.plan.Refuse(kExitUsage, file, "cannot be read; give the copy of the cluster's key file");
      }
    }
    if (machine.options.dry_run) {
      const auto report = RunRestoreTool(machine, machine.host.self, master, source.secret, /*dry_run=*/true);
      if (machine.plan.Check(report)) machine.restore_report = *report;
    }
    machine.plan.Add("Restore the metadata to " + dir, [&machine, master] { return RestoreMetadata(machine, master); });
  }
  if (PathExists(machine.host.StatePath("etcd/member")) && !PathExists(etcd.environment_file)) {
    machine.plan.Add("Set the data of the old etcd aside", [&machine, etcd] { return SetOldEtcdAside(machine, etcd); });
  }
}

void PlanEndOfRestore(Machine& machine, const ServerSetup& master) {
  machine.plan.AddWait("Wait for the chunkservers, and adopt what is newer", [&machine, master]() -> DevResult<> {
    const Host& host = machine.host;
    // Without TLS, the user who runs the master is the superuser.
    const Account& superuser = machine.options.restore.ca.empty() ? host.server : host.user;
    std::vector<std::string> command = {host.cli, "cluster", "restore-report", "--master", machine.masters};
    if (machine.json) command.emplace_back("--json");
    PICKET_TRY(master.service().Await(machine, [&]() -> DevResult<> {
      PICKET_ASSIGN(report, RunAs(superuser, command));
      machine.restore_report = report;
      return {};
    }));
    PICKET_TRY(RunAs(host.server, {"rm", "-f", "--", RestoreMark(machine)}));
    return {};
  });
}

}  // namespace picket::cli::setup
