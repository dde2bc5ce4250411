// createSnapshot, deleteSnapshot and renameSnapshot, with the arguments and the output of hdfs.
#include "client/cli/output/facts.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"

namespace picket::cli {
namespace {

enum class SnapshotVerb { kCreate, kDelete, kRename };

int ChangeSnapshot(Context& context, const std::vector<std::string>& args, SnapshotVerb verb) {
  const bool create = verb == SnapshotVerb::kCreate;
  const bool rename = verb == SnapshotVerb::kRename;
  const int most = rename ? 3 : 2;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments
      .Positionals("words", words, create ? 1 : most, most,
                   rename ? "A directory, then the old and the new name of the snapshot"
                          : "A directory, then the name of the snapshot")
      .Kinds([](size_t index, const auto&) { return index == 0 ? WordKind::kRemotePath : WordKind::kText; });
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const std::vector<std::string> paths = PathsOf(context, *client, {words.front()});
  if (paths.empty()) return context.Finish();
  if (paths.size() > 1) return context.UsageError("the pattern matches more than one directory");
  const std::string& path = paths.front();
  const std::string name = words.size() > 1 ? words[1] : "";
  if (const auto status = client->Stat(path); !status) {
    context.Fail(path, status.error());
  } else if (status->type != client::FileType::kDirectory) {
    context.Fail(path, kExitFailure, "NOT_DIRECTORY: it is a file; picket snapshot handles snapshots of files");
  } else if (rename) {
    if (const auto renamed = client->RenameSnapshot(path, name, words[2]); !renamed) {
      context.Fail(path, renamed.error());
    } else if (!context.options.json) {
      context.out.Print("Renamed snapshot {} to {} under {}\n", context.out.Name(name), context.out.Name(words[2]),
                        context.out.Name(path));
    }
  } else if (!create) {
    if (const auto removed = client->RemoveSnapshot(path, name); !removed) {
      context.Fail(path, removed.error());
    } else if (!context.options.json) {
      context.out.Print("Deleted snapshot {} under {}\n", context.out.Name(name), context.out.Name(path));
    }
  } else if (const auto taken = client->TakeSnapshot(path, name); !taken) {
    context.Fail(path, taken.error());
  } else if (context.options.json) {
    context.out.PrintJson(FactsOf(*taken));
  } else {
    context.out.Print("Created snapshot {}\n", context.out.Name(taken->content));
  }
  return context.Finish();
}

}  // namespace

int RunCreateSnapshot(Context& context, const std::vector<std::string>& args) {
  return ChangeSnapshot(context, args, SnapshotVerb::kCreate);
}

int RunDeleteSnapshot(Context& context, const std::vector<std::string>& args) {
  return ChangeSnapshot(context, args, SnapshotVerb::kDelete);
}

int RunRenameSnapshot(Context& context, const std::vector<std::string>& args) {
  return ChangeSnapshot(context, args, SnapshotVerb::kRename);
}

}  // namespace picket::cli
