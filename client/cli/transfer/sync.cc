// The command line of sync.
#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "client/cli/engine/copy/local_file.h"
#include "client/cli/engine/sync/rate_option.h"
#include "client/cli/engine/sync/tree_sync.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/uri.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {
namespace {

// Which of the two paths is local. What exists is not looked at: a wrong guess could delete the source.
std::optional<size_t> LocalSide(const std::vector<std::string>& paths) {
  const auto locality = [](const std::string& path) {
    if (const auto uri = ParseUri(path)) return uri->is_file() ? 1 : -1;
    return path == "." || path == ".." || path.starts_with("./") || path.starts_with("../") ? 1 : 0;
  };
  if (paths.size() != 2 || locality(paths[0]) == locality(paths[1])) return std::nullopt;
  return locality(paths[0]) > locality(paths[1]) ? 0 : 1;
}

bool IsStoreUri(const std::string& path) {
  const auto uri = ParseUri(path);
  return uri && uri->in_store();
}

// Under any name: "/tmp/..", a symbolic link, a bind mount.
bool IsLocalRoot(const std::string& path) {
  const auto root = StatLocal("/", /*follow_symlink=*/true);
  const auto status = StatLocal(path, /*follow_symlink=*/true);
  return root && status && root->identity == status->identity;
}

}  // namespace

int RunSync(Context& context, const std::vector<std::string>& args) {
  SyncOptions options;
  std::vector<std::string> paths;
  RateOption rate;
  Arguments arguments(context);
  arguments
      .Flag("-a,--archive", options.archive, "Keep the tree as it is: -p, links, hard links, special files and holes")
      .Flag("-l,--links", options.links, "Store symbolic links as links; those in the store are always copied")
      .Each(
          "--exclude", [&options](const std::string& pattern) { options.filter.Add(false, pattern); }, "PATTERN",
          "Neither copy nor delete what matches, as in rsync; the first rule that matches decides")
      .Each(
          "--include", [&options](const std::string& pattern) { options.filter.Add(true, pattern); }, "PATTERN",
          "Do not let a later --exclude apply to what matches");
  rate.AddTo(arguments);
  arguments
      .Number("--max-delete", options.max_delete, "Delete at most N files and directories; more gives exit code 25")
      .Flag("--stats", options.statistics, "Print how many files and bytes there are, and were copied and deleted")
      .Flag("-c,--checksum", options.checksum, "Compare checksums also where size and time are equal")
      .Flag("--delete", options.remove, "Delete what the source does not have; in the store, it goes to the trash")
      .Flag("-n,--dry-run", options.dry_run, "Print what would be created, copied and deleted, and change nothing")
      .Flag("-p,--preserve", options.preserve, "Keep modes, owners and groups as well as modification times")
      .Number("-t,--threads", options.threads, 1, 64,
              "Copy up to N large files, or batches of small ones, at once (default: 4)")
      .Positionals("paths", paths, 2, 2,
                   "Source and destination; mark the local one with ./ or file:, or the other one with picket:");
  PairCredentials credentials;
  credentials.AddTo(arguments);
  AddRecursive(arguments);
  // Parse replaces a file: URI by its path, so the first answer is kept.
  std::optional<size_t> local;
  bool within_store = false;
  arguments.Kinds([&](size_t index, const std::vector<std::string>& words) {
    within_store = options.archive && std::ranges::all_of(words, IsStoreUri);
    if (within_store) return WordKind::kRemotePath;
    if (!local) local = LocalSide(words);
    if (!local) return WordKind::kText;
    return index == *local ? WordKind::kLocalPath : WordKind::kRemotePath;
  });
  if (auto code = arguments.Parse(args)) return *code;
  if (!local && !within_store) {
    return context.UsageError(
        "one path must be local and one in the store; write the local one as ./DIR or file:///DIR, or the other one as "
        "picket:///DIR; with -a, two picket: paths copy within the store, or between two clusters");
  }
  if (auto code = rate.Take(context, &options.bytes_per_second)) return *code;
  options.preserve = options.preserve || options.archive;
  options.local_source = local == 0U;
  options.local_target = local == 1U;
  if (options.remove && options.local_target && IsLocalRoot(paths[1])) {
    return context.UsageError(fmt::format(
        "{} is the root directory of this machine, where --delete is refused; name a directory below it", paths[1]));
  }
  const auto clusters = ConnectPair(context, credentials, !options.local_target && !options.dry_run);
  const bool limited = clusters && SyncTrees(context, *clusters, options, paths[0], paths[1]).deletions_skipped;
  const int code = context.Finish();
  // As in rsync, a failure takes precedence.
  return limited && code == kExitPartial && !context.HasFailed() ? kExitDeletionLimit : code;
}

}  // namespace picket::cli
