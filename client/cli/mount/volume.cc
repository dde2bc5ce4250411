// picket volume: directories that one mount holds at a time, for services with state.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "client/cli/locks/volume_run.h"
#include "client/cli/mount/mount.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "common/base/error.h"
#include "common/base/volume_paths.h"

namespace picket::cli {
namespace {

using client::Volume;
using client::VolumeState;

std::string StateOfVolume(const Volume& volume) {
  if (volume.state != VolumeState::kReady) return volume.state == VolumeState::kCloning ? "cloning" : "removed";
  const auto is_live = [](const client::VolumeMount& mount) { return !mount.ending; };
  if (std::ranges::any_of(volume.mounts, [&](const auto& mount) { return is_live(mount) && mount.silent; }))
    return "silent";
  if (std::ranges::any_of(volume.mounts, is_live)) return "mounted";
  if (!volume.mounts.empty()) return "recovering";
  return volume.grants.empty() ? "free" : "granted";
}

struct HolderRow {
  std::string state;
  std::string holder;
  std::string id;
};

// The holders of a shared volume each have their own state.
std::vector<HolderRow> HoldersOfVolume(const Volume& volume) {
  const std::string of_all = StateOfVolume(volume);
  const auto state = [&](const char* own) {
    return volume.shared && volume.state == VolumeState::kReady ? own : of_all;
  };
  std::vector<HolderRow> holders;
  holders.reserve(volume.mounts.size() + volume.grants.size());
  for (const client::VolumeMount& mount : volume.mounts) {
    const char* const live = mount.silent ? "silent" : "mounted";
    holders.push_back({state(mount.ending ? "recovering" : live),
                       fmt::format("{} at {}:{}", mount.user, mount.address, mount.mount_point), mount.id});
  }
  for (const client::VolumeGrant& grant : volume.grants) {
    if (std::ranges::count(volume.mounts, grant.id, &client::VolumeMount::id) > 0) continue;
    holders.push_back({state("granted"), grant.host + " (not mounted)", grant.id});
  }
  if (holders.empty()) holders.push_back({of_all, "-", "-"});
  return holders;
}

Json JsonOfVolume(const Volume& volume) {
  Json grants = Json::array();
  for (const client::VolumeGrant& grant : volume.grants) grants.push_back({{"id", grant.id}, {"host", grant.host}});
  Json mounts = Json::array();
  for (const client::VolumeMount& mount : volume.mounts) {
    mounts.push_back({{"id", mount.id},
                      {"user", mount.user},
                      {"address", mount.address},
                      {"mount_point", mount.mount_point},
                      {"renewed_ms_ago", mount.renewed_ms_ago},
                      {"silent", mount.silent},
                      {"ending", mount.ending}});
  }
  return {{"name", volume.name},        {"path", volume.path},           {"state", StateOfVolume(volume)},
          {"shared", volume.shared},    {"owner", volume.owner},         {"size", volume.size},
          {"used", volume.used},        {"snapshots", volume.snapshots}, {"grants", std::move(grants)},
          {"mounts", std::move(mounts)}};
}

void ShowVolumes(Context& context, const std::vector<Volume>& volumes) {
  Json entries = Json::array();
  Table table({{"NAME"}, {"SIZE"}, {"USED"}, {"SNAPSHOTS"}, {"STATE"}, {"HOLDER"}, {"ID"}});
  for (const Volume& volume : volumes) {
    entries.push_back(JsonOfVolume(volume));
    for (const auto& [state, holder, id] : HoldersOfVolume(volume)) {
      table.Add({context.out.Name(volume.name), HumanBytes(volume.size), HumanBytes(volume.used),
                 std::to_string(volume.snapshots), state + (volume.shared ? ",shared" : ""), Escaped(holder),
                 Escaped(id)});
    }
  }
  if (context.options.json) {
    context.out.PrintJson({{"volumes", std::move(entries)}});
  } else if (!volumes.empty() || !context.HasFailed()) {
    context.out.Write(volumes.empty() ? "No volume.\n" : table.Render());
  }
}

struct VolumeCommand {
  std::string verb;
  std::vector<std::string> words;
  std::optional<uint64_t> size;
  uint32_t replication = 0;
  bool shared = false;
  bool exclusive = false;
  bool all = false;
  bool list = false;
  bool remove = false;
  bool foreground = false;
  std::string host;
  VolumeRun run;

  std::vector<Volume> shown;

  // What is wrong with the arguments; empty if nothing is.
  std::string Misuse() const {
    const bool several = verb == "ls" || verb == "rm";
    const size_t most = verb == "clone" || verb == "mount" || (verb == "snapshot" && !list) ? 2 : 1;
    if (verb != "run" && !run.command.empty()) return "it takes no command, so leave out --";
    if (words.empty() && verb != "ls") return "the name of a volume is missing";
    if (verb == "run" && (words.size() > 1 || run.command.empty())) {
      return "put -- before the command: picket volume run NAME -- COMMAND...";
    }
    if (!several && words.size() > most) return "too many arguments";
    if (verb == "clone" && words.size() < 2) return "the name of the new volume is missing";
    if (verb == "clone" && words[0].ends_with('@')) return "the name of the snapshot is missing after @";
    if (verb == "mount" && words.size() < 2) return "the DIRECTORY to mount on is missing";
    if ((verb == "create" || verb == "resize") && !size) return "--size SIZE is required, such as --size 10GiB";
    if (verb == "clone" && size == 0U) return "--size: a volume has at least 1 MiB";
    if (shared && exclusive) return "give --shared or --exclusive, not both";
    if (verb == "grant" && host.empty()) return "--to HOST is required";
    if ((verb == "grant" || verb == "revoke" || verb == "mount") && run.id.empty()) return "--id ID is required";
    if (run.id.contains(',')) return "--id: an ID has no comma";
    if ((verb == "run" || verb == "mount" || verb == "snapshot") && (words[0].empty() || words[0].contains('/'))) {
      return "give the name of a volume, not a path; see: picket volume ls";
    }
    if (verb == "run" && (run.ttl_ms < 1000 || run.ttl_ms > 24 * 3600 * 1000))
      return "--ttl: use a duration from 1s to 24h";
    if (remove && (list || words.size() < 2)) return "--rm needs the name of one snapshot";
    return "";
  }

  client::Result<> Show(client::Result<Volume> volume) {
    if (!volume) return std::unexpected(volume.error());
    shown.push_back(std::move(*volume));
    return {};
  }

  client::Result<> ListAll(client::Client& client) {
    for (std::string cursor;;) {
      PICKET_ASSIGN(page, client.ListVolumes(cursor));
      std::ranges::copy_if(page.volumes, std::back_inserter(shown),
                           [this](const Volume& volume) { return all || volume.state != VolumeState::kRemoved; });
      cursor = page.next;
      if (cursor.empty()) return {};
    }
  }

  client::Result<> Snapshot(Context& context, client::Client& client) const {
    PICKET_ASSIGN(volume, client.GetVolume(words[0]));
    // `picket snapshot create` can also take one of the directory above, which keeps the volume just as well.
    const std::string top = VolumePath(volume.name);
    if (remove) {
      const auto removed = client.RemoveSnapshot(volume.path, words[1]);
      const bool missing = !removed && removed.error().kind == client::ErrorKind::kNotFound;
      return missing && client.RemoveSnapshot(top, words[1]) ? client::Result<>() : removed;
    }
    client::Result<std::vector<client::Snapshot>> snapshots;
    if (list) {
      snapshots = client.Snapshots(top);
    } else {
      PICKET_ASSIGN(taken, client.TakeSnapshot(volume.path, words.size() > 1 ? words[1] : ""));
      snapshots->push_back(std::move(taken));
    }
    if (!snapshots) return std::unexpected(snapshots.error());
    Json entries = Json::array();
    Table table({{"SNAPSHOT"}, {"TAKEN"}, {"PATH"}});
    for (const client::Snapshot& snapshot : *snapshots) {
      const std::string taken = UtcTime(snapshot.made_at_ns);
      table.Add({context.out.Name(volume.name + "@" + snapshot.name), taken, context.out.Name(snapshot.content)});
      entries.push_back(
          {{"volume", volume.name}, {"name", snapshot.name}, {"taken", taken}, {"path", snapshot.content}});
    }
    if (context.options.json) {
      context.out.PrintJson({{"snapshots", std::move(entries)}});
    } else {
      context.out.Write(snapshots->empty() ? "No snapshot.\n" : table.Render());
    }
    return {};
  }

  // A repeat must succeed, so a mistyped ID can only be warned of.
  client::Result<> Revoke(Context& context, client::Client& client, const std::string& name) const {
    const auto before = client.GetVolume(name);
    if (auto revoked = client.RevokeVolume(name, run.id); !revoked) return revoked;
    if (!before || (before->mounts.empty() && before->grants.empty())) return {};
    const auto holders = HoldersOfVolume(*before);
    if (std::ranges::any_of(holders, [this](const auto& holder) { return holder.id == run.id; })) return {};
    context.Warn(name, fmt::format("nothing had that ID, and {} still has the volume, with the ID {}",
                                   holders.front().holder, holders.front().id));
    return {};
  }

  client::Result<> RunFor(Context& context, client::Client& client, const std::string& name) {
    if (verb == "ls") return words.empty() ? ListAll(client) : Show(client.GetVolume(name));
    if (verb == "create") return Show(client.CreateVolume(name, {size.value_or(0), shared, replication}));
    if (verb == "resize") return Show(client.ResizeVolume(name, size.value_or(0)));
    if (verb == "grant") return Show(client.GrantVolume(name, host, run.id));
    if (verb == "revoke") return Revoke(context, client, name);
    if (verb == "snapshot") return Snapshot(context, client);
    if (verb == "clone") {
      const size_t at = std::min(name.find('@'), name.size());
      const client::VolumeCloneOptions options{name.substr(std::min(at + 1, name.size())), size.value_or(0),
                                               shared || exclusive ? std::optional(shared) : std::nullopt};
      return Show(client.CloneVolume(name.substr(0, at), words[1], options));
    }
    PICKET_ASSIGN(stays, client.RemoveVolume(name));
    if (stays) {
      context.Warn(name,
                   "it is hidden, and is deleted with its last snapshot; see: picket volume snapshot --ls " + name);
    }
    return {};
  }
};

}  // namespace

int RunVolume(Context& context, const std::vector<std::string>& args) {
  const auto dashes = std::ranges::find(args, "--");
  VolumeCommand command;
  VolumeRun& run = command.run;
  run.command.assign(dashes == args.end() ? dashes : dashes + 1, args.end());
  Arguments arguments(context);
  arguments.Bytes("--size", command.size, "The most that it stores, not counting replicas and snapshots")
      .Flag("--shared", command.shared, "Let several mounts hold it at once")
      .Flag("--exclusive", command.exclusive, "Let one mount hold the clone at a time, although its source is shared")
      .Number("--replication", command.replication, 1, 16, "The replication factor of its files")
      .Flag("--all", command.all, "Also list removed volumes that still have snapshots")
      .Flag("--ls", command.list, "List its snapshots")
      .Flag("--rm", command.remove, "Delete that snapshot")
      .Text("--at", run.directory, "DIRECTORY",
            "Where to mount it (default: a temporary directory); the command finds it in PICKET_VOLUME")
      .Duration("--ttl", run.ttl_ms, "A standby takes over when this holder has been silent for so long (default: 8s)",
                /*accepts_zero=*/true)
      .Duration("--wait", run.wait_ms, "Give up after waiting this long for the volume (default: never)",
                /*accepts_zero=*/true)
      .Number("--token", run.token, "The token of a leader elected elsewhere; a higher one takes the volume at once")
      .Text("--to", command.host, "HOST", "The host that may mount it: its name, or the fingerprint that whoami prints")
      .Text("--id", run.id, "ID", "The name of the grant, or of the holder; a mount replaces the last one with that ID")
      .Texts("-o,--options", run.mount_options, "OPTION,...", "Such as write_buffer=1G; see: man picket-mount")
      .Flag("--foreground", command.foreground, "Keep running, and log to standard error")
      .Words(command.words, Arguments::kAnyNumber);
  if (auto code = arguments.Parse({args.begin(), dashes})) return *code;
  command.verb = command.words.front();
  command.words.erase(command.words.begin());
  const std::string& verb = command.verb;
  if (const std::string misuse = command.Misuse(); !misuse.empty()) return context.UsageError(verb + ": " + misuse);

  if (verb == "run") {
    run.name = command.words[0];
    return RunOnVolume(context, run);
  }
  if (verb == "mount") {
    run.mount_options.push_back("grant=" + run.id);
    return MountAt(context, VolumeDataPath(command.words[0]), run.mount_options, command.words[1], command.foreground);
  }
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const size_t count = verb == "ls" || verb == "rm" ? command.words.size() : 1;
  for (size_t i = 0; i < std::max<size_t>(count, 1); ++i) {
    const std::string name = count == 0 ? std::string(kVolumesPath) : command.words[i];
    if (const auto done = command.RunFor(context, *client, name)) {
      context.Succeed();
    } else {
      context.Fail(name, done.error());
    }
  }
  const bool silent = verb == "rm" || verb == "revoke" || command.remove;
  if (silent ? context.options.json : verb != "snapshot") ShowVolumes(context, command.shown);
  return context.Finish();
}

}  // namespace picket::cli
