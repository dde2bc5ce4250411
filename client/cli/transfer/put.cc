// put and moveFromLocal.
#include <algorithm>
#include <filesystem>

#include "client/cli/engine/copy/destination.h"
#include "client/cli/engine/copy/local_file.h"
#include "client/cli/engine/copy/local_source.h"
#include "client/cli/engine/copy/plan.h"
#include "client/cli/engine/copy/quota_check.h"
#include "client/cli/engine/copy/remote_target.h"
#include "client/cli/engine/copy/upload.h"
#include "client/cli/engine/tree/local_tree.h"
#include "client/cli/engine/tree/put_steps.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {
namespace {

using client::Client;
using client::Result;

struct PutOptions {
  bool force = false;
  bool preserve = false;
  bool follow = false;
  bool links = false;
  bool no_sync = false;
  bool publish_at_close = false;
  bool move = false;
  uint32_t threads = 0;  // 0: not given
  uint32_t replication = 0;
  uint64_t chunk_size = 0;
  client::Conditions conditions;
  HoldOptions hold;

  client::CreateOptions Create() const {
    // Who names the version that is to be replaced means to replace it.
    const bool replace = force || conditions.if_version || conditions.if_revision;
    client::CreateOptions create{.overwrite = replace,
                                 .replication = replication,
                                 .chunk_size = chunk_size,
                                 .sync_on_close = !no_sync,
                                 .conditions = conditions,
                                 .publish_at_close = publish_at_close};
    hold.ApplyTo(create);
    return create;
  }
};

// The name a source has at its destination: of "a/b/" it is "b", of "." the directory's own.
std::string NameOf(const std::string& source) {
  std::string trimmed = source;
  while (trimmed.size() > 1 && trimmed.ends_with('/')) trimmed.pop_back();
  const std::string name(BaseName(trimmed));
  if (name != "." && name != "..") return name;
  std::error_code error;
  return std::filesystem::canonical(trimmed, error).filename().string();
}

void PutStandardInput(Context& context, Client& client, const PutOptions& options, const Destination& destination) {
  if (destination.is_directory) {
    context.Fail(destination.path, kExitUsage, "the destination of standard input is a directory; name the file");
    return;
  }
  if (options.preserve) context.Warn(destination.path, "-p has no effect: standard input has no attributes");
  auto input = LocalSource::StandardInput();
  if (!input) return context.Fail("", input.error());
  const ByteSource source = ByteSourceOf(&*input);
  const PlannedItem item{.source = "-",
                         .target = destination.path,
                         .length = input->known_bytes(),
                         .mode = input->mode(),
                         .replication = options.replication};
  const Walk walk = [&item](const Sink& sink) { return sink.add(PlannedItem(item)); };
  if (auto fits = CheckQuotaForCopy(client, destination, walk, options.Create().overwrite); !fits) {
    return context.Fail(destination.path, fits.error());
  }
  const PlanSteps steps{
      .copy_file = [&](Progress& progress, const PlannedItem& file) -> Result<uint64_t> {
        const auto create = OptionsForCopies(context, client, {}, options.Create(), {&file}).front();
        if (!create) return std::unexpected(create.error());
        const auto closed = Upload(context, client, progress, source, file.target, *create);
        if (!closed) return std::unexpected(closed.error());
        return closed->length;
      },
  };
  PrintCopied(context, RunPlan(context, walk, steps, 1));
}

// Reports why not. As in hdfs, a move does not merge directories.
bool CanMove(Context& context, Client& client, const std::string& source, const std::string& target) {
  // "link/" and "link/." lead through a symbolic link, to files that the user has not named.
  std::filesystem::path named = std::filesystem::path(source).lexically_normal();
  if (!named.has_filename()) named = named.parent_path();
  if (std::error_code ignored; std::filesystem::is_symlink(named, ignored)) {
    context.Skip(source, "a symbolic link");
    return false;
  }
  const auto there = client.Stat(target);
  if (!there || there->type != client::FileType::kDirectory) return true;
  context.Fail(target, kExitConflict, "ALREADY_EXISTS: the directory exists; picket put copies into it");
  return false;
}

void PutFiles(Context& context, Client& client, const PutOptions& options, const std::vector<std::string>& sources,
              const Destination& destination) {
  std::vector<LocalRoot> roots;
  for (const std::string& source : sources) {
    std::string target = destination.For(NameOf(source));
    if (!options.move || CanMove(context, client, source, target)) roots.push_back({source, std::move(target)});
  }
  const Walk walk = LocalWalk(std::move(roots), {.follow = options.follow,
                                                 .may_follow = !options.move,
                                                 .owners = options.preserve,
                                                 .replication = options.replication,
                                                 .links = options.links});
  if (!FitConditions(context, options.conditions, walk)) return;
  if (auto fits = CheckQuotaForCopy(client, destination, walk, options.Create().overwrite); !fits) {
    return context.Fail(destination.path, fits.error());
  }
  const CopyRules rules{.preserved = options.preserve ? kPreserveAll : Preserved(), .keep_existing = !options.move};
  PlanSteps steps = PutSteps(context, client, {.create = options.Create(), .rules = rules});
  if (options.move) {
    steps.remove_source = [](const PlannedItem& item) {
      return RemoveLocalUnchanged(item.source, item.length, item.mtime_ns);
    };
  }
  PrintCopied(context, RunPlan(context, walk, steps, options.threads));
}

int PutOrMove(Context& context, const std::vector<std::string>& args, bool move) {
  PutOptions options;
  options.move = move;
  options.replication = context.options.replication;
  options.chunk_size = context.options.chunk_size;
  bool lazy = false;
  bool direct = false;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments
      .Flag("-f,--force", options.force, "Replace existing files; each keeps its old content until the new is closed")
      .Flag("-p,--preserve", options.preserve, "Keep modes, modification times, owners and groups")
      .Number("-t,--threads", options.threads, 1, 64,
              "Copy up to N large files, or batches of small ones, at once (default: 4)")
      .Number("--replication", options.replication, 1, 16, "Replication factor")
      .Bytes("--chunk-size", options.chunk_size, "Chunk (block) size: whole MiB from 1M to 1G")
      .Flag("-l", lazy, move ? "As in hdfs: one replica" : "As in hdfs: one replica, and --no-sync");
  if (!move) {
    AddRecursive(arguments);
    arguments.Flag("-L,--dereference", options.follow, "Follow symbolic links, which are skipped otherwise")
        .Flag("--links", options.links, "Store symbolic links as links")
        .Flag("--publish-at-close", options.publish_at_close,
              "Hide the file until it is complete, also for standard input")
        .Flag("--no-sync", options.no_sync, "Do not wait for the replicas to sync to disk");
  }
  arguments.Flag("-d", direct, "As in hdfs: after the word dfs, show standard input as it comes");
  AddHdfsQueueSize(arguments);
  AddConditions(arguments, options.conditions);
  options.hold.AddTo(arguments);
  arguments.Positionals("paths", paths, 1, Arguments::kAnyNumber,
                        fmt::format("Sources{}, then the destination: /user/<user> if there is only one path",
                                    move ? "" : " (- is standard input)"));
  arguments.Kinds([](size_t index, const std::vector<std::string>& words) {
    return words.size() == 1 ? WordKind::kLocalPath : Arguments::LocalThenRemote(index, words);
  });
  if (auto code = arguments.Parse(args)) return *code;
  if (options.links && options.follow) return context.UsageError("--links and -L exclude each other");
  if (lazy) {
    options.replication = 1;
    // A source is removed only when its copy is durable.
    options.no_sync = !move;
  }
  if (paths.size() == 1) {
    // Probably the source is what was forgotten. No home directory is created for that.
    if (!StatLocal(paths.front(), /*follow_symlink=*/false)) {
      return context.UsageError(fmt::format("{}: no such local file, and no destination is given", paths.front()));
    }
    paths.emplace_back("./");
    context.remote_paths.push_back(paths.back());
  }

  const std::vector<std::string> sources(paths.begin(), paths.end() - 1);
  const bool has_standard_input = std::ranges::find(sources, "-") != sources.end();
  if (has_standard_input && sources.size() > 1)
    return context.UsageError("standard input cannot be one of several sources");
  if (has_standard_input && move) return context.UsageError("standard input cannot be moved; picket put - stores it");
  // Hadoop writes to NAME._COPYING_, and renames that.
  if (has_standard_input && context.options.hadoop_shell && !direct) options.publish_at_close = true;
  Client* client = context.ConnectForWriting();
  if (client == nullptr) return context.Finish();
  const auto destination = RemoteDestination(*client, paths.back(), sources.size(), context.options.globbing());
  if (!destination) {
    context.Fail(paths.back(), destination.error());
  } else if (has_standard_input) {
    PutStandardInput(context, *client, options, *destination);
  } else {
    PutFiles(context, *client, options, sources, *destination);
  }
  return context.Finish();
}

}  // namespace

int RunPut(Context& context, const std::vector<std::string>& args) { return PutOrMove(context, args, false); }

int RunMoveFromLocal(Context& context, const std::vector<std::string>& args) { return PutOrMove(context, args, true); }

}  // namespace picket::cli
