#include <fmt/format.h>

#include <algorithm>

#include "client/cli/engine/copy/destination.h"
#include "client/cli/engine/copy/plan.h"
#include "client/cli/engine/copy/remote_tree.h"
#include "client/cli/engine/tree/get_steps.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/remote_walk.h"
#include "client/cli/shell/write_options.h"
#include "client/cli/transfer/cat_file.h"

namespace picket::cli {
namespace {

using client::Client;
using client::Result;

struct GetOptions {
  bool force = false;
  bool preserve = false;
  bool salvage = false;
  uint32_t threads = 0;  // 0: not given
};

std::vector<client::FileStatus> ExpandAll(Context& context, Client& client, const std::vector<std::string>& arguments) {
  std::vector<client::FileStatus> sources;
  for (const std::string& argument : arguments) {
    std::ranges::move(MatchesOf(context, client, argument), std::back_inserter(sources));
  }
  return sources;
}

void GetFiles(Context& context, Client& client, const GetOptions& options,
              const std::vector<client::FileStatus>& sources, const Destination& destination,
              SalvageReport& lost) {
  std::vector<RemoteRoot> roots;
  for (const client::FileStatus& source : sources) {
    // The store's root goes to the destination itself. With a slash, that may be a symbolic link.
    const bool itself = source.path == "/" && destination.is_directory;
    roots.push_back({source, itself ? JoinPath(destination.path, "") : destination.For(BaseName(source.path))});
  }
  const Walk walk = RemoteWalk(client, std::move(roots));
  DownloadOptions download{.replace = options.force, .rules = {options.preserve ? kPreserveAll : Preserved()}};
  if (options.salvage) download.salvage = &lost;
  if (options.threads > 1) {
    // Threads that have no file of their own help with the others' ranges.
    uint32_t files = 0;
    walk({.add = [&](PlannedItem&& item) { return item.directory || ++files < options.threads; }});
    download.streams = options.threads / std::max(files, 1U);
  }
  Json copied = RunPlan(context, walk, GetSteps(context, client, download, options.threads), options.threads);
  if (!options.salvage) return PrintCopied(context, std::move(copied));
  if (context.options.json) context.out.PrintJson({{"copied", std::move(copied)}, {"lost", lost.Ranges()}});
}

}  // namespace

int RunGet(Context& context, const std::vector<std::string>& args) {
  GetOptions options;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-f,--force", options.force, "Replace existing local files")
      .Flag("-p,--preserve", options.preserve, "Keep modes, modification times, owners and groups")
      .Flag("--salvage", options.salvage, "Write zeros for what cannot be read, list those ranges, and exit with 7")
      .Number("-t,--threads", options.threads, 1, 64,
              "Read up to N large files, batches of small ones (4), or ranges of one file (1) at once")
      .Positionals("paths", paths, 1, Arguments::kAnyNumber,
                   "Sources, then the destination: . if there is only one path, - is standard output");
  AddRecursive(arguments);
  AddHdfsIgnoreCrc(arguments);
  AddHdfsQueueSize(arguments);
  arguments.Refuse("-crc", "no .crc files are written; every byte is verified, and picket checksum prints a checksum");
  arguments.Kinds([](size_t index, const std::vector<std::string>& words) {
    return index > 0 && index + 1 == words.size() ? WordKind::kLocalPath : WordKind::kRemotePath;
  });
  if (auto code = arguments.Parse(args)) return *code;
  if (paths.size() == 1) paths.push_back(".");

  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const std::string target = paths.back();
  paths.pop_back();
  const auto sources = ExpandAll(context, *client, paths);
  if (sources.empty()) return context.Finish();
  SalvageReport lost(context);
  if (target == "-") {
    if (options.preserve) context.Warn("", "-p has no effect: standard output has no attributes");
    for (const client::FileStatus& source : sources) {
      if (options.salvage) {
        lost.Print(*client, source);
      } else {
        CatFile(context, *client, source.path);
      }
    }
    return lost.Finish();
  }
  const auto destination = LocalDestination(target, std::max(sources.size(), paths.size()));
  if (!destination) {
    context.Fail(target, destination.error());
  } else {
    GetFiles(context, *client, options, sources, *destination, lost);
  }
  return lost.Finish();
}

}  // namespace picket::cli
