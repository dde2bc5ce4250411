// picket cluster: the command line.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <ranges>

#include "client/cli/cluster/commands.h"
#include "client/cli/cluster/status.h"
#include "client/cli/launch/restore_report.h"
#include "client/cli/output/text.h"
#include "client/cli/security/invitation_input.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "common/base/number.h"
#include "common/base/text_input.h"
#include "common/env/net.h"
#include "common/obs/units.h"
#include "common/security/pki.h"

namespace picket::cli {
namespace {

constexpr std::string_view kMachineRoles[] = {"master", "chunkserver", "gateway"};
constexpr std::string_view kDerivedSettings[] = {"dir",  "disks", "listen",  "advertise",     "http",
                                                 "data", "etcd",  "etcd_ca", "etcd_identity", "credentials"};
constexpr size_t kMaxMachineDisks = 256;
constexpr uint32_t kMaxInvitedMachines = 1000;

// These functions return the mistake, or "".

std::string ParseRoles(const std::vector<std::string>& lists, setup::SetupOptions& options) {
  for (const std::string& list : lists) {
    for (const std::string& role : SplitNameList(list)) {
      if (std::ranges::count(kMachineRoles, role) == 0) {
        return fmt::format("\"{}\" is not a role; it can be: {}", role, fmt::join(kMachineRoles, ", "));
      }
      if (std::ranges::count(options.roles, role) == 0) options.roles.push_back(role);
    }
  }
  return "";
}

std::string ParsePorts(const std::vector<std::string>& ports, setup::SetupOptions& options) {
  const auto names = std::views::keys(options.ports);
  for (const std::string& text : ports) {
    const size_t equals = text.find('=');
    const auto port = options.ports.find(text.substr(0, equals));
    if (equals == std::string::npos || port == options.ports.end()) {
      return fmt::format("--port {}: write NAME=N, where NAME is one of {}", text, fmt::join(names, ", "));
    }
    port->second = ParseNumber<uint16_t>(text.substr(equals + 1)).value_or(0);
    if (port->second < 1024) return fmt::format("--port {}: give a number from 1024 to 65535", text);
  }
  std::map<uint16_t, std::string> taken;
  for (const auto& [name, port] : options.ports) {
    if (!taken.emplace(port, name).second)
      return fmt::format("--port: {} and {} both have {}", taken[port], name, port);
  }
  return "";
}

std::string ParseRoleSettings(const std::vector<std::string>& settings, setup::SetupOptions& options) {
  for (const std::string& text : settings) {
    const size_t dot = text.find('.');
    const size_t equals = text.find('=');
    const std::string role = text.substr(0, dot);
    if (equals == std::string::npos || std::ranges::count(kMachineRoles, role) == 0) {
      return fmt::format("--set {}: write ROLE.KEY=VALUE, where ROLE is one of {}", text,
                         fmt::join(kMachineRoles, ", "));
    }
    const std::string key = text.substr(dot + 1, equals - dot - 1);
    if (std::ranges::count(kDerivedSettings, key) > 0) {
      return fmt::format("--set {}: this setting follows from --address, --port, --disk, --root or --etcd", text);
    }
    options.settings[role][key] = text.substr(equals + 1);
  }
  return "";
}

std::string MakePathsAbsolute(setup::SetupOptions& options) {
  if (options.disks.size() > kMaxMachineDisks) return fmt::format("--disk: give at most {} disks", kMaxMachineDisks);
  std::vector<std::string*> paths = {&options.root, &options.etcd_ca, &options.etcd_identity};
  std::erase_if(paths, [](const std::string* path) { return path->empty(); });
  for (std::string& disk : options.disks) paths.push_back(&disk);
  for (std::string* path : paths) {
    std::error_code error;
    *path = std::filesystem::absolute(*path, error).lexically_normal();
    if (path->size() > 1 && path->ends_with('/')) path->pop_back();
    // Unit files and lists of disks give these characters a meaning.
    if (path->empty() || path->find_first_of(" ,%\"'\\") != std::string::npos || Escaped(*path) != *path) {
      return fmt::format("\"{}\": give one path, without spaces, commas, quotes, backslashes or %", *path);
    }
  }
  return "";
}

std::string CheckHostNames(setup::SetupOptions& options) {
  std::string& address = options.address;
  if (address.starts_with('[') && address.ends_with(']')) address = address.substr(1, address.size() - 2);
  std::vector<std::string> hosts = options.names;
  std::erase_if(hosts, pki::IsWildcardName);
  if (!address.empty()) hosts.push_back(address);
  for (const std::string& host : hosts) {
    if (!pki::IsWellFormedAddress(host))
      return fmt::format("\"{}\" is not a host name or IP address; give it without a port", host);
  }
  return "";
}

std::string CompleteRestore(setup::SetupOptions& options) {
  RestoreSource& source = options.restore;
  source.ca = options.ca;
  if (source.secret.empty()) return "give --secret with the copy of cluster.secret, and with TLS also --ca";
  if ((source.chunkservers + source.backup).empty())
    return "give a chunkserver with --chunkserver, or a backup with --from";
  if (source.backup_only && source.backup.empty()) return "--backup-only needs --from";
  if (source.ca.empty() && !options.etcd.empty())
    return "--etcd needs --ca: a cluster without TLS gets a single master";
  for (std::string* path : {&source.secret, &source.ca, &source.backup}) {
    if (std::error_code ignored; !path->empty()) *path = std::filesystem::absolute(*path, ignored);
  }
  return "";
}

std::string CheckOperands(const std::string& verb, size_t count) {
  if (verb == "invite") return count > 0 ? "" : fmt::format("give one or more of {}", fmt::join(kMachineRoles, ", "));
  if (verb == "withdraw") return count == 1 ? "" : "give one ID, as in: picket cluster invitations";
  if (verb == "remove") return count == 1 ? "" : "give one master's address, as in: picket admin masters";
  if (verb == "join" || verb == "replace-disk") {
    return count <= 1 ? "" : "give at most one file with the invitation, and --disk before each disk";
  }
  if (verb == "change-address" && count > 0) return "give the new address with --address";
  return count == 0 ? "" : verb + " takes only options";
}

}  // namespace

int RunCluster(Context& context, const std::vector<std::string>& args) {
  if (auto code = RefuseInvitationArgument(context, args)) return *code;
  // An unset variable after --root must not select the real system.
  if (std::ranges::any_of(args, [](const std::string& arg) { return arg.empty() || arg == "--root="; })) {
    return context.UsageError("an argument is empty");
  }
  setup::SetupOptions options;
  std::vector<std::string> words;
  std::vector<std::string> roles;
  std::vector<std::string> ports;
  std::vector<std::string> settings;
  bool gateway = false;
  uint32_t count = 1;
  std::string expires = "1d";
  Arguments arguments(context);
  arguments.Text("--address", options.address, "HOST", "The name or IP address by which others reach this machine")
      .Texts("--disk", options.disks, "DIR", "The mount point of a disk for the chunkserver; repeat it for each disk")
      .Text("--rack", options.rack, "NAME", "The chunkserver's rack")
      .Flag("--gateway", gateway, "Also run a gateway")
      .Texts("--role", roles, "ROLE", "Take only these of the invitation's roles")
      .Texts("--name", options.names, "HOST", "A further name by which clients reach the gateway")
      .Texts("--set", settings, "ROLE.KEY=VALUE", "A setting for a new configuration file")
      .Texts("--port", ports, "NAME=N", "Use another port, as in master=7500 or etcd-peer=7503")
      .Text("--superuser", options.superuser, "NAME",
            "The first superuser's name (admin); for a restore, a user who is to become one")
      .Text("--ca", options.ca, "FILE",
            "The CA's certificate and key: your own for a new cluster, or the copy of authority.pem")
      .Text("--secret", options.restore.secret, "FILE", "The copy of cluster.secret")
      .Text("--chunkserver", options.restore.chunkservers, "ADDRESSES", "Any running chunkserver of the cluster")
      .Text("--from", options.restore.backup, "DIR", "A backup, which is used if no archive is newer")
      .Flag("--backup-only", options.restore.backup_only, "Use the backup even if the archive is newer")
      .Flag("--accept-loss", options.restore.accept_loss, "Go on although newer metadata have existed than can be read")
      .Text("--etcd", options.etcd, "ADDRESSES", "Use your own etcd")
      .Text("--etcd-ca", options.etcd_ca, "FILE", "The CA certificate of your own etcd")
      .Text("--etcd-identity", options.etcd_identity, "FILE", "The key and client certificate for your own etcd")
      .Text("--root", options.root, "DIR", "Keep all files below DIR, and run the servers as you, without systemd")
      .Duration("--timeout", options.timeout_ms, "How long to wait for each server (3m)")
      .Number("--count", count, 1, kMaxInvitedMachines, "The number of machines (1)")
      .Text("--expires", expires, "TIME", "How long the invitation is valid, at most 30d (1d)")
      .Flag("--dry-run", options.dry_run, "Check and print what would be done, but change nothing")
      .Words(words, Arguments::kAnyNumber)
      .Kinds([](size_t, const std::vector<std::string>&) { return WordKind::kText; });
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  words.erase(words.begin());
  if (verb == "invite") roles = words;
  if (verb == "create" || verb == "restore") {
    if (!context.options.master.empty()) return context.UsageError("--master: give this machine's --address instead");
    roles = {"master"};
    if (!options.disks.empty()) roles.emplace_back("chunkserver");
    if (gateway) roles.emplace_back("gateway");
  }
  if (verb == "restore") {
    if (const std::string mistake = CompleteRestore(options); !mistake.empty()) return context.UsageError(mistake);
  }
  for (const std::string& mistake :
       {CheckOperands(verb, words.size()), ParseRoles(roles, options), ParsePorts(ports, options),
        ParseRoleSettings(settings, options), MakePathsAbsolute(options), CheckHostNames(options)}) {
    if (!mistake.empty()) return context.UsageError(mistake);
  }
  const Nanos lifetime = ParseDuration(expires).value_or(Nanos(0));
  if (lifetime < 1ms || lifetime > std::chrono::days(30)) {
    return context.UsageError("--expires: give a time such as 2h or 7d, of at most 30d");
  }
  const auto lifetime_ms = static_cast<uint32_t>(lifetime / 1ms);
  if (count >= MasterList::kMax && std::ranges::count(options.roles, "master") > 0) {
    return context.UsageError(
        fmt::format("--count: a group has at most {} masters, the present ones included", MasterList::kMax));
  }

  if (verb == "status") return RunClusterStatus(context);
  if (verb == "restore-report") return RunRestoreReport(context);
  if (verb == "restore") setup::RestoreCluster(context, options);
  if (verb == "create") setup::CreateCluster(context, options);
  if (verb == "join") setup::JoinCluster(context, options, words.empty() ? "-" : words.front());
  if (verb == "replace-disk") setup::ReplaceDisk(context, options, words.empty() ? "-" : words.front());
  if (verb == "change-address") setup::ChangeAddress(context, options);
  if (verb == "invite") setup::InviteToCluster(context, options.roles, count, lifetime_ms, options.dry_run);
  if (verb == "invitations") setup::ListInvitations(context);
  if (verb == "withdraw") setup::WithdrawInvitation(context, words.front());
  if (verb == "remove") setup::RemoveFromCluster(context, words.front(), options.dry_run);
  return context.Finish();
}

}  // namespace picket::cli
