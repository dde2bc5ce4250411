// Takes, lists, compares, renames and removes snapshots. They are read by their paths below ".snapshot".
#include <array>

#include "client/cli/fs/snapshot_restore.h"
#include "client/cli/fs/snapshot_schedule.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

using client::Client;
using client::Snapshot;

constexpr const char* kTimeFormat = "%Y-%m-%d %H:%M:%S";

int List(Context& context, Client& client, const std::string& path) {
  auto snapshots = client.Snapshots(path);
  if (!snapshots) return context.FinishWith(path, snapshots.error());
  context.Succeed();
  if (context.options.json) {
    context.out.PrintJson({{"snapshots", FactsOfEach(*snapshots)}});
    return context.Finish();
  }
  if (snapshots->empty()) {
    context.out.Print("No snapshot.\n");
    return context.Finish();
  }
  Table table({{"CREATED"}, {"NAME"}, {"PATH"}, {"SNAPSHOT PATH"}});
  for (const Snapshot& snapshot : *snapshots) {
    table.Add({LocalTime(snapshot.made_at_ns, kTimeFormat), context.out.Name(snapshot.name),
               context.out.Name(snapshot.path), context.out.Name(snapshot.content)});
  }
  context.out.Write(table.Render());
  return context.Finish();
}

int Create(Context& context, Client& client, const std::string& path, const std::string& name) {
  auto taken = client.TakeSnapshot(path, name);
  if (!taken) return context.FinishWith(path, taken.error());
  context.Succeed();
  if (context.options.json) {
    context.out.PrintJson(FactsOf(*taken));
  } else {
    context.out.Write(context.out.Name(taken->content) + "\n");
  }
  return context.Finish();
}

int Changed(Context& context, const std::string& path, const client::Result<>& outcome) {
  if (outcome) {
    context.Succeed();
  } else {
    context.Fail(path, outcome.error());
  }
  return context.Finish();
}

int Diff(Context& context, Client& client, const std::string& path, const std::string& from, const std::string& to) {
  static constexpr std::array kKinds = {"modified", "created", "deleted", "renamed"};
  static constexpr std::string_view kLabels = "M+-R";
  const auto shown = [&](const std::string& name) { return context.out.Name(name.empty() ? "." : "./" + name); };
  Json changes = Json::array();
  std::string cursor;
  do {
    const auto page = client.SnapshotDiff(path, from == "." ? "" : from, to == "." ? "" : to, cursor);
    if (!page) return Changed(context, path, std::unexpected(page.error()));
    for (const client::SnapshotChange& change : page->changes) {
      const auto kind = static_cast<size_t>(change.kind);
      if (context.options.json) {
        changes.push_back({{"change", kKinds.at(kind)}, {"path", change.path}, {"directory", change.directory}});
        if (!change.target.empty()) changes.back()["target"] = change.target;
      } else {
        context.out.Print("{}\t{}{}\n", kLabels.at(kind), shown(change.path),
                          change.target.empty() ? "" : " -> " + shown(change.target));
      }
    }
    cursor = page->cursor;
  } while (!cursor.empty());
  context.Succeed();
  if (context.options.json) context.out.PrintJson({{"changes", std::move(changes)}});
  return context.Finish();
}

}  // namespace

int RunSnapshot(Context& context, const std::vector<std::string>& args) {
  std::vector<std::string> words;
  Arguments arguments(context);
  ScheduleOptions schedule;
  schedule.AddTo(arguments);
  SnapshotRestoreOptions restore;
  restore.AddTo(arguments);
  arguments.Words(words, 4);
  arguments.Kinds([](size_t index, const auto&) { return index == 1 ? WordKind::kRemotePath : WordKind::kText; });
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  const bool takes_no_name = verb == "ls" || verb == "schedule";
  if ((!takes_no_name || schedule.changes()) && words.size() < 2) return context.UsageError(verb + ": a path is missing");
  if (takes_no_name && words.size() > 2) return context.UsageError(verb + ": one path at a time");
  const bool two_names = verb == "diff" || verb == "rename";
  if (!two_names && words.size() > 3) return context.UsageError(verb + ": one name at a time");
  if ((verb == "rm" || two_names) && words.size() < 3) {
    return context.UsageError(verb + ": the name of the snapshot is missing");
  }
  if (verb == "rename" && words.size() < 4) return context.UsageError("rename: the new name is missing");
  if (!restore.to().empty()) context.remote_paths.push_back(restore.to());
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const std::string path = ResolvePath(words.size() > 1 ? words[1] : "/", client->user());
  const std::string name = words.size() > 2 ? words[2] : "";
  if (verb == "ls") return List(context, *client, path);
  if (verb == "schedule") return schedule.Run(context, path);
  if (verb == "restore") return restore.Run(context, *client, path, name);
  if (verb == "create") return Create(context, *client, path, name);
  if (verb == "diff") return Diff(context, *client, path, name, words.size() > 3 ? words[3] : "");
  return Changed(context, path,
                 verb == "rm" ? client->RemoveSnapshot(path, name) : client->RenameSnapshot(path, name, words[3]));
}

}  // namespace picket::cli
