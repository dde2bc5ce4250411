#include "client/cli/engine/sync/tree_sync.h"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <map>
#include <utility>

#include "client/cli/engine/copy/accounts.h"
#include "client/cli/engine/copy/file_time.h"
#include "client/cli/engine/copy/local_target.h"
#include "client/cli/engine/copy/plan.h"
#include "client/cli/engine/sync/differences.h"
#include "client/cli/engine/sync/rate_limit.h"
#include "client/cli/engine/tree/cp_steps.h"
#include "client/cli/engine/tree/get_steps.h"
#include "client/cli/engine/tree/local_removal.h"
#include "client/cli/engine/tree/mend.h"
#include "client/cli/engine/tree/put_steps.h"
#include "client/cli/engine/tree/remote_removal.h"
#include "client/cli/engine/tree/same_content.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/printable.h"

namespace picket::cli {
namespace {

class TreeSync {
 public:
  TreeSync(Context& context, const ClusterPair& clusters, const SyncOptions& options)
      : context_(context), clusters_(clusters), options_(options), removals_(context) {}

  void Run(const std::string& source_argument, const std::string& target_argument) {
    TreeEntry source =
        Look(options_.local_source, PathOf(options_.local_source, source_argument, from_), /*is_source=*/true);
    for (int links = 0; source_argument.ends_with('/') && IsStoredLink(source); ++links) {
      const std::string& target = source.item.special.target;
      if (links == kMaxFollowedLinks || target.starts_with('/')) {
        return context_.Fail(
            source.item.source, kExitFailure,
            "is a symbolic link whose target is absolute or leads back to it; name the directory itself");
      }
      source = Look(false, PathOf(false, JoinPath(ParentPath(source.item.source), target), from_), /*is_source=*/true);
    }
    if (source.error) return context_.Fail(source.item.source, *source.error);
    source_root_ = source.item.source;
    whole_store_ = !options_.local_source && source.item.source == "/";
    std::optional<TreeEntry> existing = FindRoot(source, target_argument);
    if (Overlaps(source.item.source)) {
      return context_.Fail(source.item.source, kExitUsage,
                           fmt::format("cannot be synchronised with {}, since one is within the other", root_));
    }
    const Walk walk = DifferenceWalk(std::move(source), root_, std::move(existing), Differences());
    Json copied = RunPlan(context_, walk, Observed(options_.dry_run ? DrySteps() : Steps()), options_.threads);
    if (finder_.skipped() > 0) {
      context_.Skip(root_, fmt::format("{} deletions beyond --max-delete={}", finder_.skipped(), *options_.max_delete));
    }
    if (context_.options.json) {
      PrintChanges(std::move(copied));
    } else if (options_.statistics) {
      context_.out.Write(statistics_.Text());
    }
  }

  SyncOutcome outcome() const { return {.deletions_skipped = finder_.skipped() > 0, .names_unseen = names_unseen_}; }

 private:
  static constexpr int kMaxFollowedLinks = 40;       // as in Linux
  static constexpr uint64_t kMaxStoredNames = 1024;  // of one file; the master refuses more

  bool IsStoredLink(const TreeEntry& source) const {
    return !options_.local_source && source.item.special.kind == client::SpecialKind::kSymlink;
  }

  // Sets root_, and returns what is there.
  std::optional<TreeEntry> FindRoot(const TreeEntry& source, const std::string& argument) {
    root_ = PathOf(download_, argument, client_);
    const auto itself = [this] {
      return download_ ? LocalEntry(root_, /*follow_symlink=*/false, options_.preserve) : Look(false, root_, false);
    };
    // The copy of a link is not followed by the next run.
    const bool follow = !IsSpecial(source.item.special) || argument.ends_with('/');
    TreeEntry target = follow ? Look(download_, root_, /*is_source=*/false) : itself();
    // As with cp, a file goes into a directory.
    if (!source.item.directory && (target.item.directory || argument.ends_with('/'))) {
      root_ = JoinPath(root_, BaseName(source.item.source));
      target = itself();
    }
    // The slash lets the steps follow this one symbolic link.
    if (download_ && target.item.directory && IsSpecial(itself().item.special)) root_ += '/';
    if (target.error && target.error->kind == client::ErrorKind::kNotFound) return std::nullopt;
    return target;
  }

  // A snapshot does not change, so it may be copied to its own directory.
  bool Overlaps(const std::string& source) const {
    if (options_.local_source || download_ || clusters_.apart()) return false;
    return IsWithin(root_, source) || (IsWithin(source, root_) && !source.contains("/.snapshot/"));
  }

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
    Json changes{{"dry_run", options_.dry_run},
                 {"created", std::move(created)},
                 {"copied", std::move(copied)},
                 {"deleted", deleted_}};
    if (options_.statistics) changes["stats"] = statistics_.Facts();
    context_.out.PrintJson(changes);
  }

  static std::string PathOf(bool local, std::string argument, client::Client& client) {
    if (!local) return ResolvePath(argument, client.user());
    while (argument.size() > 1 && argument.ends_with('/')) argument.pop_back();
    return argument;
  }

  // A root that is a symbolic link is followed, since the user has named it.
  TreeEntry Look(bool local, const std::string& path, bool is_source) const {
    if (local) return LocalEntry(path, /*follow_symlink=*/true, options_.preserve, is_source);
    client::Client& client = is_source ? from_ : client_;
    const auto status = client.Stat(path);
    return status ? RemoteEntry(client, *status, is_source) : TreeEntry{.item = {path, ""}, .error = status.error()};
  }

  // Local files have no trash, so what is written to an obsolete tree during the copy must keep it from being deleted.
  uint64_t IdentityOf(const TreeEntry& entry) const {
    return !download_ || options_.dry_run ? entry.identity : LocalTreeFingerprint(entry.item.source);
  }

  client::Result<std::vector<TreeEntry>> ListInStore(const std::string& path, bool is_source) const {
    client::Client& client = is_source ? from_ : client_;
    const std::string& top = is_source ? source_root_ : root_;
    const std::string_view below = std::string_view(path).substr(std::min(JoinPath(top, "").size(), path.size()));
    const auto names = options_.only != nullptr ? options_.only->NamesIn(below) : std::nullopt;
    return names ? StatRemoteEntries(client, path, *names, is_source) : ListRemoteEntries(client, path, is_source);
  }

  ListTree Lister(bool local, bool is_source) const {
    return [this, local, is_source](const std::string& path) {
      if (!local) return ListInStore(path, is_source);
      auto entries = ListLocalEntries(path, options_.preserve, is_source);
      // The store's trash is left out of the source, which is no reason to delete a local copy of it.
      if (entries && whole_store_ && path == root_) {
        std::erase_if(*entries, [](const TreeEntry& entry) { return BaseName(entry.item.source) == ".Trash"; });
      }
      return entries;
    };
  }

  // What is deleted from an obsolete tree in parts does not pass the check that removing it as a whole makes.
  ListTree ObsoleteLister() const {
    return [this, list = Lister(download_, /*is_source=*/false)](const std::string& path) {
      const auto plain = download_ ? CheckNotMountPoint(path) : client::Result<>();
      return plain ? list(path) : std::unexpected(plain.error());
    };
  }

  DifferenceOptions Differences() {
    DifferenceOptions differences{.list_source = Lister(options_.local_source, /*is_source=*/true),
                                  .list_target = Lister(download_, /*is_source=*/false),
                                  .filter = &options_.filter,
                                  .checksum = options_.checksum,
                                  .attributes = options_.preserve,
                                  .symlinks = options_.links || !options_.local_source,
                                  .archive = options_.archive,
                                  .remove = options_.remove,
                                  .all_directories = options_.exact,
                                  .max_names = download_ ? UINT64_MAX : kMaxStoredNames,
                                  .statistics = &statistics_,
                                  .finder = &finder_};
    differences.obsolete = [this](const ObsoleteTree& tree) {
      if (options_.statistics) obsolete_counts_[tree.top.item.source] = tree.counts;
      removals_.Add(tree.top.item.source, IdentityOf(tree.top));
    };
    differences.replaced = [this](const ObsoleteTree& tree) {
      const TreeEntry& entry = tree.top;
      if (options_.statistics) obsolete_counts_[entry.item.source] = tree.counts;
      if (!options_.dry_run) return removals_.AddReplaced(entry.item.source, IdentityOf(entry));
      removals_.Add(entry.item.source, entry.identity);
      return entry.item.source;
    };
    differences.names_unseen = [this] { names_unseen_ = true; };
    return differences;
  }

  client::Result<bool> HasContentOfSource(const PlannedItem& file, const client::FileStatus& remote) {
    if (download_) return HasSameContent(client_, file.target, remote, nullptr);
    // Copying the file again would leave its snapshots with the lost chunks. Only a superuser can help those.
    const auto mend = [&] {
      if (!options_.dry_run) std::ignore = MendFile(context_, client_, remote, file.source);
    };
    if (options_.local_source) return HasSameContent(client_, file.source, remote, &live_servers_, mend);
    return HasSameChunks(from_, client_, file.source, remote, live_servers_);
  }

  // A file of the same content gets the time of its source, so that the next run need not read it.
  client::Result<bool> UpToDate(const PlannedItem& file) {
    const Attributes& old = *file.existing;
    if (options_.preserve && download_) {
      const bool differs = old.mode != file.mode || old.owner != file.owner || old.group != file.group;
      // Root makes only bytes that it has written itself a set-ID program. Others can change only their own files.
      if (differs && (geteuid() == 0 ? (file.mode & kSetIdBits) != 0 : old.owner != LocalUserName(geteuid())))
        return false;
    }
    if (!options_.checksum && old.mtime_ns == file.mtime_ns && !IsClampedTime(file.mtime_ns)) return true;
    const auto remote = client_.Stat(download_ ? file.source : file.target);
    if (!remote && remote.error().kind == client::ErrorKind::kNotFound) return false;
    if (!remote) return std::unexpected(remote.error());
    auto same = HasContentOfSource(file, *remote);
    if (!same && download_ && same.error().kind == client::ErrorKind::kPermissionDenied) return false;
    if (!same || !*same || options_.dry_run) return same;
    client::Result<> set;
    if (!download_) {
      if (remote->mtime_ns == file.mtime_ns) return true;
      const auto timed = client_.SetTimes(file.target, file.mtime_ns, {.if_version = remote->mod_revision});
      if (!timed && timed.error().kind == client::ErrorKind::kConflict) return false;
      if (!timed) set = std::unexpected(timed.error());
    } else if (const auto local = OpenLocalTarget(file.target, /*directory=*/false); !local) {
      return false;
    } else if ((*local)->initial.mtime_ns != file.mtime_ns) {
      set = (*local)->SetTime(file.mtime_ns);
      // With -p, the step that finishes the file warns.
      if (!options_.preserve) WarnOfSubstitutedTime(context_, **local, file.target, file.mtime_ns);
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

  PlanSteps CopySteps() {
    Preserved preserved = options_.preserve ? kPreserveAll : Preserved{.time = true};
    if (options_.exact) preserved.xattrs = preserved.acl = true;
    const CopyRules rules{.preserved = preserved,
                          .mirror = true,
                          .final_path = [this](const std::string& path) { return removals_.FinalPath(path); },
                          .sparse = options_.archive,
                          .writer_id = options_.archive ? SyncWriterId() : "",
                          .source = &from_,
                          .max_replication = options_.max_replication};
    if (download_) return GetSteps(context_, client_, {.replace = true, .rules = rules}, options_.threads);
    const client::CreateOptions create{
        .overwrite = true, .replication = context_.options.replication, .chunk_size = context_.options.chunk_size};
    return options_.local_source ? PutSteps(context_, client_, {create, rules})
                                 : CpSteps(context_, client_, {create, rules, !clusters_.apart()});
  }

  PlanSteps Steps() {
    PlanSteps steps = CopySteps();
    steps.make_directories = [this, make = std::move(steps.make_directories)](const Items& directories) {
      if (options_.remove && download_) ReportAliases(directories);
      return make(directories);
    };
    steps.files_done = [this, make_durable = std::move(steps.files_done)] {
      if (make_durable) make_durable();
      Remove(download_ ? LocalRemovalSteps(context_, root_) : RemoteRemovalSteps(context_, client_));
      for (const std::string& path : deleted_) context_.Note("deleted " + path);
    };
    return steps;
  }

  PlanSteps DrySteps() {
    PlanSteps steps;
    steps.make_directories = [this](const Items& directories) {
      for (const PlannedItem* directory : directories) Announce("create", directory->target);
      return std::vector<client::Result<>>(directories.size());
    };
    steps.copy_file = [](Progress& progress, const PlannedItem& file) {
      progress.AddDone(file.length);
      return file.length;
    };
    steps.make_link = [](const PlannedItem&) { return client::Result<>(); };
    steps.failures_name_source = download_;
    steps.copied = [this](const PlannedItem& file) { Announce("copy", file.target); };
    steps.files_done = [this] {
      Remove({.remove = [](const std::string&, uint64_t) { return client::Result<>(); }});
      for (const std::string& path : deleted_) Announce("delete", path);
    };
    return steps;
  }

  // Adds what a real run and a dry run share.
  PlanSteps Observed(PlanSteps steps) {
    steps.up_to_date = [this](const PlannedItem& file) { return UpToDate(file); };
    steps.make_directories = [this, make = std::move(steps.make_directories)](const Items& directories) {
      auto results = make(directories);
      for (size_t i = 0; i < results.size(); ++i) {
        if (results[i]) statistics_.AddCopy(*directories[i]);
        if (results[i] && context_.options.json) created_.push_back(directories[i]->target);
      }
      return results;
    };
    steps.copied = [this, copied = std::move(steps.copied)](const PlannedItem& file) {
      statistics_.AddCopy(file);
      if (copied) copied(file);
    };
    steps.transfers.piece_bytes = rate_limit_.piece_bytes();
    steps.transfers.transferred = [this](uint64_t bytes) {
      statistics_.literal_bytes += bytes;
      rate_limit_.Wait(bytes);
    };
    if (options_.extend_steps) options_.extend_steps(&steps);
    return steps;
  }

  void Remove(const RemovalSteps& steps) {
    deleted_ = removals_.Run(steps);
    if (!options_.statistics) return;
    for (const std::string& path : deleted_) statistics_.deleted.Add(obsolete_counts_[path]);
  }

  void Announce(std::string_view action, const std::string& path) {
    if (!context_.options.json) context_.out.Print("{} {}\n", action, context_.out.Name(path));
  }

  Context& context_;
  const ClusterPair& clusters_;
  client::Client& client_ = *clusters_.target.client;
  client::Client& from_ = *clusters_.source.client;  // the same, unless the source is in another cluster
  const SyncOptions& options_;
  const bool download_ = options_.local_target;
  std::string source_root_;
  std::string root_;          // of the destination
  bool whole_store_ = false;  // is the source
  bool names_unseen_ = false;
  DeferredRemovals removals_;
  std::vector<std::string> created_;
  std::vector<std::string> deleted_;
  ObsoleteFinder finder_{context_, ObsoleteLister(), options_.filter, options_.max_delete, options_.statistics};
  SyncStatistics statistics_;
  std::map<std::string, TypeCounts> obsolete_counts_;
  RateLimit rate_limit_{options_.bytes_per_second};
  LiveServers live_servers_{client_, clusters_.target.options};
};

}  // namespace

std::string SyncWriterId() {
  std::array<char, 128> host{};
  gethostname(host.data(), host.size() - 1);
  return "sync@" + Printable(host.data()).substr(0, host.size());
}

SyncOutcome SyncTrees(Context& context, const ClusterPair& clusters, const SyncOptions& options,
                      const std::string& source, const std::string& target) {
  TreeSync sync(context, clusters, options);
  sync.Run(source, target);
  return sync.outcome();
}

}  // namespace picket::cli
