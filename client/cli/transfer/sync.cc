// sync: makes a destination tree the same as a source tree, one local and one in the store.
#include <fmt/format.h>
#include <unistd.h>

#include <optional>
#include <utility>

#include "client/cli/copy/accounts.h"
#include "client/cli/copy/local_target.h"
#include "client/cli/copy/plan.h"
#include "client/cli/copy/remote_tree.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/uri.h"
#include "client/cli/shell/write_options.h"
#include "client/cli/tree/differences.h"
#include "client/cli/tree/get_steps.h"
#include "client/cli/tree/local_removal.h"
#include "client/cli/tree/put_steps.h"
#include "client/cli/tree/remote_removal.h"
#include "client/cli/tree/same_content.h"

namespace picket::cli {
namespace {

struct SyncOptions {
  bool checksum = false;
  bool remove = false;
  bool dry_run = false;
  bool preserve = false;
  uint32_t threads = 0;  // 0: not given
};

// Which of the two paths is local. What exists is not looked at: a wrong guess could delete the source.
std::optional<size_t> LocalSide(const std::vector<std::string>& paths) {
  const auto locality = [](const std::string& path) {
    if (const auto uri = ParseUri(path)) return uri->is_file() ? 1 : -1;
    return path == "." || path == ".." || path.starts_with("./") || path.starts_with("../") ? 1 : 0;
  };
  if (paths.size() != 2 || locality(paths[0]) == locality(paths[1])) return std::nullopt;
  return locality(paths[0]) > locality(paths[1]) ? 0 : 1;
}

// Under any name: "/tmp/..", a symbolic link, a bind mount.
bool IsLocalRoot(const std::string& path) {
  const auto root = StatLocal("/", /*follow_symlink=*/true);
  const auto status = StatLocal(path, /*follow_symlink=*/true);
  return root && status && root->identity == status->identity;
}

class TreeSync {
 public:
  TreeSync(Context& context, client::Client& client, const SyncOptions& options, bool upload)
      : context_(context), client_(client), options_(options), upload_(upload), removals_(context) {}

  void Run(const std::string& source_argument, const std::string& target_argument) {
    TreeEntry source = Look(upload_, PathOf(upload_, source_argument));
    if (source.error) return context_.Fail(source.item.source, *source.error);
    whole_store_ = !upload_ && source.item.source == "/";
    root_ = PathOf(!upload_, target_argument);
    TreeEntry target = Look(!upload_, root_);
    // As with cp, a file goes into a directory.
    if (!source.item.directory && (target.item.directory || target_argument.ends_with('/'))) {
      root_ = JoinPath(root_, BaseName(source.item.source));
      target = upload_ ? Look(false, root_) : LocalEntry(root_, /*follow_symlink=*/false, options_.preserve);
    }
    // The slash lets the steps follow this one symbolic link.
    if (!upload_ && target.item.directory && LocalEntry(root_, /*follow_symlink=*/false, false).other_type != nullptr) {
      root_ += '/';
    }
    std::optional<TreeEntry> existing;
    if (!target.error || target.error->kind != client::ErrorKind::kNotFound) existing = std::move(target);

    const Walk walk = DifferenceWalk(std::move(source), root_, std::move(existing), Differences());
    Json copied = RunPlan(context_, walk, options_.dry_run ? DrySteps() : Steps(), options_.threads);
    if (context_.options.json) PrintChanges(std::move(copied));
  }

 private:
  void PrintChanges(Json copies) {
    Json created = Json::array();
    for (const std::string& directory : created_) {
      if (const auto path = removals_.FinalPath(directory)) created.push_back(*path);
    }
    Json copied = Json::array();
    for (Json& copy : copies) {
      const auto path = removals_.FinalPath(copy["target"].get<std::string>());
      if (!path) continue;
      copy["target"] = *path;
      copied.push_back(std::move(copy));
    }
    context_.out.PrintJson({{"dry_run", options_.dry_run},
                            {"created", std::move(created)},
                            {"copied", std::move(copied)},
                            {"deleted", deleted_}});
  }

  std::string PathOf(bool local, std::string argument) const {
    if (!local) return ResolvePath(argument, client_.user());
    while (argument.size() > 1 && argument.ends_with('/')) argument.pop_back();
    return argument;
  }

  // A root that is a symbolic link is followed, since the user has named it.
  TreeEntry Look(bool local, const std::string& path) const {
    if (local) return LocalEntry(path, /*follow_symlink=*/true, options_.preserve, upload_);
    const auto status = client_.Stat(path);
    return status ? RemoteEntry(client_, *status, !upload_) : TreeEntry{.item = {path, ""}, .error = status.error()};
  }

  // Local files have no trash, so what is written to an obsolete tree during the copy must keep it from being deleted.
  uint64_t IdentityOf(const TreeEntry& entry) const {
    return upload_ || options_.dry_run ? entry.identity : LocalTreeFingerprint(entry.item.source);
  }

  DifferenceOptions Differences() {
    const ListTree local = [this](const std::string& path) {
      return ListLocalEntries(path, options_.preserve, upload_);
    };
    const ListTree remote = [this](const std::string& path) { return ListRemoteEntries(client_, path, !upload_); };
    DifferenceOptions differences{.list_source = upload_ ? local : remote,
                                  .list_target = upload_ ? remote : local,
                                  .checksum = options_.checksum,
                                  .attributes = options_.preserve};
    if (!options_.remove) return differences;
    differences.obsolete = [this](const TreeEntry& entry) {
      // The store's trash is left out of the source, which is no reason to delete a local copy of it.
      if (whole_store_ && entry.item.source == JoinPath(root_, ".Trash")) return;
      removals_.Add(entry.item.source, IdentityOf(entry));
    };
    differences.replaced = [this](const TreeEntry& entry) {
      if (!options_.dry_run) return removals_.AddReplaced(entry.item.source, IdentityOf(entry));
      removals_.Add(entry.item.source, entry.identity);
      return entry.item.source;
    };
    return differences;
  }

  // A file of the same content gets the time of its source, so that the next run need not read it.
  client::Result<bool> UpToDate(const PlannedItem& file) {
    const Attributes& old = *file.existing;
    if (options_.preserve && !upload_) {
      const bool differs = old.mode != file.mode || old.owner != file.owner || old.group != file.group;
      // Root makes only bytes that it has written itself a set-ID program. Others can change only their own files.
      if (differs && (geteuid() == 0 ? (file.mode & kSetIdBits) != 0 : old.owner != LocalUserName(geteuid())))
        return false;
    }
    if (!options_.checksum && old.mtime_ns == file.mtime_ns) return true;
    const auto remote = client_.Stat(upload_ ? file.target : file.source);
    if (!remote && remote.error().kind == client::ErrorKind::kNotFound) return false;
    if (!remote) return std::unexpected(remote.error());
    auto same =
        HasSameContent(client_, upload_ ? file.source : file.target, *remote, upload_ ? &live_servers_ : nullptr);
    if (!same && !upload_ && same.error().kind == client::ErrorKind::kPermissionDenied) return false;
    if (!same || !*same || options_.dry_run) return same;
    client::Result<> set;
    if (upload_) {
      if (remote->mtime_ns == file.mtime_ns) return true;
      const auto timed = client_.SetTimes(file.target, file.mtime_ns, {.if_version = remote->mod_revision});
      if (!timed && timed.error().kind == client::ErrorKind::kConflict) return false;
      if (!timed) set = std::unexpected(timed.error());
    } else if (const auto local = OpenLocalTarget(file.target, /*directory=*/false); !local) {
      return false;
    } else if ((*local)->initial.mtime_ns != file.mtime_ns) {
      set = (*local)->SetTime(file.mtime_ns);
    }
    // A user who may not set the time of a file may still be allowed to replace it.
    if (!set && set.error().kind == client::ErrorKind::kPermissionDenied) return false;
    if (!set) return std::unexpected(set.error());
    return true;
  }

  // On a file system that ignores case, a "new" directory may be one that is going to be deleted under another
  // spelling.
  void ReportAliases(const Items& new_directories) {
    for (const PlannedItem* directory : new_directories) {
      if (!StatLocal(directory->target, /*follow_symlink=*/false)) continue;
      context_.Fail(directory->target, kExitConflict,
                    "CONFLICT: it exists under another spelling, or was created meanwhile; give it this exact name");
    }
  }

  PlanSteps Steps() {
    const CopyRules rules{.preserved = options_.preserve ? kPreserveAll : Preserved{.time = true},
                          .mirror = true,
                          .final_path = [this](const std::string& path) { return removals_.FinalPath(path); }};
    const UploadOptions upload{.create = {.overwrite = true,
                                          .replication = context_.options.replication,
                                          .chunk_size = context_.options.chunk_size},
                               .rules = rules};
    const DownloadOptions download{.replace = true, .rules = rules};
    PlanSteps steps =
        upload_ ? PutSteps(context_, client_, upload) : GetSteps(context_, client_, download, options_.threads);
    steps.up_to_date = [this](const PlannedItem& file) { return UpToDate(file); };
    steps.make_directories = [this, make = std::move(steps.make_directories)](const Items& directories) {
      if (options_.remove && !upload_) ReportAliases(directories);
      auto results = make(directories);
      for (size_t i = 0; i < results.size(); ++i) {
        if (results[i] && context_.options.json) created_.push_back(directories[i]->target);
      }
      return results;
    };
    steps.files_done = [this, make_durable = std::move(steps.files_done)] {
      if (make_durable) make_durable();
      deleted_ = removals_.Run(upload_ ? RemoteRemovalSteps(context_, client_) : LocalRemovalSteps(context_, root_));
      for (const std::string& path : deleted_) context_.Note("deleted " + path);
    };
    return steps;
  }

  PlanSteps DrySteps() {
    PlanSteps steps;
    steps.make_directories = [this](const Items& directories) {
      for (const PlannedItem* directory : directories) {
        Announce("create", directory->target);
        if (context_.options.json) created_.push_back(directory->target);
      }
      return std::vector<client::Result<>>(directories.size());
    };
    steps.copy_file = [](Progress& progress, const PlannedItem& file) {
      progress.AddDone(file.length);
      return file.length;
    };
    steps.failures_name_source = !upload_;
    steps.up_to_date = [this](const PlannedItem& file) { return UpToDate(file); };
    steps.copied = [this](const PlannedItem& file) { Announce("copy", file.target); };
    steps.files_done = [this] {
      deleted_ = removals_.Run({.remove = [](const std::string&, uint64_t) { return client::Result<>(); }});
      for (const std::string& path : deleted_) Announce("delete", path);
    };
    return steps;
  }

  void Announce(std::string_view action, const std::string& path) {
    if (!context_.options.json) context_.out.Print("{} {}\n", action, context_.out.Name(path));
  }

  Context& context_;
  client::Client& client_;
  const SyncOptions options_;
  const bool upload_;
  std::string root_;          // of the destination
  bool whole_store_ = false;  // is the source
  DeferredRemovals removals_;
  std::vector<std::string> created_;
  std::vector<std::string> deleted_;
  LiveServers live_servers_{client_, context_.ClientOptions()};
};

}  // namespace

int RunSync(Context& context, const std::vector<std::string>& args) {
  SyncOptions options;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-c,--checksum", options.checksum, "Compare checksums also where size and time are equal")
      .Flag("--delete", options.remove, "Delete what the source does not have; in the store, it goes to the trash")
      .Flag("-n,--dry-run", options.dry_run, "Print what would be created, copied and deleted, and change nothing")
      .Flag("-p,--preserve", options.preserve, "Keep modes, owners and groups as well as modification times")
      .Number("-t,--threads", options.threads, 1, 64,
              "Copy up to N large files, or batches of small ones, at once (default: 4)")
      .Positionals("paths", paths, 2, 2,
                   "Source and destination; mark the local one with ./ or file:, or the other one with picket:");
  AddRecursive(arguments);
  // Parse replaces a file: URI by its path, so the first answer is kept.
  std::optional<size_t> local;
  arguments.Kinds([&local](size_t index, const std::vector<std::string>& words) {
    if (!local) local = LocalSide(words);
    if (!local) return WordKind::kText;
    return index == *local ? WordKind::kLocalPath : WordKind::kRemotePath;
  });
  if (auto code = arguments.Parse(args)) return *code;
  if (!local) {
    return context.UsageError(
        "one path must be local and one in the store; write the local one as ./DIR or file:///DIR, or the other one as "
        "picket:///DIR");
  }
  const bool upload = *local == 0;
  if (options.remove && !upload && IsLocalRoot(paths[1])) {
    return context.UsageError(fmt::format(
        "{} is the root directory of this machine, where --delete is refused; name a directory below it", paths[1]));
  }
  client::Client* client = upload && !options.dry_run ? context.ConnectForWriting() : context.Connect();
  if (client != nullptr) TreeSync(context, *client, options, upload).Run(paths[0], paths[1]);
  return context.Finish();
}

}  // namespace picket::cli
