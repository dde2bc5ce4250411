#include "client/cli/mirror/round.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "client/cli/engine/sync/tree_sync.h"
#include "client/cli/mirror/local_claim.h"
#include "client/cli/mirror/renames.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/hex.h"
#include "common/identity/cluster_secret.h"
#include "picket/protection.h"

namespace picket::cli {
namespace {

// Of the lock: the base of a round that has not ended, and the identity of the snapshots of the last one that ended.
constexpr char kRoundAttribute[] = "user.picket.mirror";
constexpr char kBaseAttribute[] = "user.picket.mirror.base";

std::string BaseMark(const std::string& name, int64_t source_ns, int64_t target_ns) {
  return fmt::format("{} {} {}", name, source_ns, target_ns);
}

int64_t MirrorClock() { return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count(); }

client::Error MirrorConflict(std::string message, std::string next_step) {
  return {.kind = client::ErrorKind::kConflict,
          .code = "CONFLICT",
          .message = std::move(message),
          .next_step = std::move(next_step)};
}

class MirrorRound {
 public:
  MirrorRound(Context& context, const ClusterPair& clusters, const MirrorOptions& options)
      : context_(context),
        source_(clusters.source),
        target_(clusters.target),
        apart_(clusters.apart()),
        options_(options) {}

  std::optional<MirroredState> Run() {
    const auto source = source_.client->Stat(options_.source);
    if (!Check(options_.source, source)) return std::nullopt;
    if (source->type != client::FileType::kDirectory) {
      context_.Fail(options_.source, kExitFailure, "is not a directory, and only those can be mirrored");
      return std::nullopt;
    }
    if (JoinPath(options_.source, "").contains("/.snapshot/")) {
      context_.Fail(options_.source, kExitFailure,
                    "is a snapshot; copy it with 'picket sync -a', or mirror its directory");
      return std::nullopt;
    }
    const auto target = target_.client->Stat(options_.target);
    if (target && target->type != client::FileType::kDirectory) {
      context_.Fail(There(options_.target), kExitConflict,
                    fmt::format("is {}; name a directory, or a path that does not exist", NamesOf(*target).phrase));
      return std::nullopt;
    }
    const bool lock_is_new = IsAbsent(target_.client->Stat(options_.lock));
    // The lock of a killed mirror on this machine is taken over at once, but not that of a live one.
    const LocalFd claim = ClaimOnThisMachine("picket-mirror-" + BytesToHex(Sha256(options_.lock)));
    const auto lock = TakeLock(claim ? SyncWriterId() : "");
    if (!Check(There(options_.lock), lock)) return std::nullopt;
    auto fenced = target_.client->UnderLock((*lock)->sequencer());
    std::optional<MirroredState> state;
    if (Check(options_.lock, fenced)) {
      const ClusterSide unfenced = std::exchange(target_, {fenced->get(), target_.options});
      state = RunLocked(*source);
      if (!state && !has_written_) RemoveWhatIsNew(IsAbsent(target), lock_is_new);
      target_ = unfenced;
    }
    std::ignore = (*lock)->Release();  // otherwise it runs out
    return state;
  }

 private:
  template <class T>
  bool Check(const std::string& object, const client::Result<T>& result) {
    if (!result) context_.Fail(object, result.error());
    return result.has_value();
  }

  static bool IsAbsent(const client::Result<client::FileStatus>& status) {
    return !status && status.error().kind == client::ErrorKind::kNotFound;
  }

  // After a refusal. The directory stays if somebody has put something into it.
  void RemoveWhatIsNew(bool directory, bool lock) const {
    if (directory) std::ignore = target_.client->Remove(options_.target, {.skip_trash = true});
    if (lock && MarkOn(target_, options_.lock, kRoundAttribute).empty() &&
        MarkOn(target_, options_.lock, kBaseAttribute).empty()) {
      std::ignore = target_.client->Remove(options_.lock, {.skip_trash = true});
    }
  }

  // For messages, since both clusters may have that path.
  std::string There(const std::string& path) const {
    return apart_ ? fmt::format("picket://{}{}", target_.client->master(), path) : path;
  }

  client::Result<std::unique_ptr<client::Lock>> TakeLock(std::string writer_id) const {
    const auto parent = target_.client->Mkdir(ParentPath(options_.lock), /*parents=*/true);
    auto lock = parent ? target_.client->TakeLock(options_.lock, {.writer_id = std::move(writer_id)})
                       : std::unexpected(parent.error());
    if (lock) return lock;
    client::Error& error = lock.error();
    error.message = "the mirror cannot take this lock: " + error.message;
    if (error.kind == client::ErrorKind::kPermissionDenied) error.next_step = "choose another file with --lock";
    if (error.code == "LEASE_CONFLICT") error.next_step = "another mirror to this destination runs; wait until it ends";
    return lock;
  }

  // Empty if the lock, or that attribute of it, is not there.
  static std::string MarkOn(const ClusterSide& side, const std::string& lock, std::string_view name) {
    const auto marks = side.client->Xattrs(lock).value_or(std::vector<client::Xattr>());
    const auto mark = std::ranges::find(marks, name, &client::Xattr::name);
    return mark == marks.end() ? "" : mark->value;
  }

  // After a fail-back, the source may have files that an interrupted round has copied in part.
  client::Result<> CheckSourceIsComplete() const {
    for (const std::string& lock : {DefaultMirrorLock(options_.source), options_.lock}) {
      if ((!apart_ && lock == options_.lock) || MarkOn(source_, lock, kRoundAttribute) != RoundMark()) continue;
      return std::unexpected(MirrorConflict(
          "a round of the mirror to this directory was not finished, so files in it may be incomplete",
          fmt::format("compare it with its newest snapshot and repair what that round has left; then run 'picket rm "
                      "{}' in that cluster",
                      lock)));
    }
    return {};
  }

  // What --overwrite replaces stays in a snapshot that no round removes.
  bool KeepWhatIsOverwritten(int64_t now_ns) {
    const auto kept = target_.client->TakeSnapshot(options_.target, fmt::format("overwritten-{}", now_ns / 1'000'000));
    if (kept)
      context_.Warn(There(kept->content), "has what --overwrite replaces; remove it when you no longer need it");
    return Check(There(options_.target), kept);
  }

  std::optional<MirroredState> RunLocked(const client::FileStatus& source) {
    if (!FindBase(source) || !Check(options_.source, CheckSourceIsComplete())) return std::nullopt;
    const bool resumed = MarkOn(target_, options_.lock, kRoundAttribute) == RoundMark();
    const auto unexpected = UnexpectedChanges(resumed || options_.overwrite);
    if (!Check(There(options_.target), unexpected)) return std::nullopt;
    const int64_t begun = MirrorClock();
    if (!base_.empty() && unexpected->empty()) {
      const auto any = client::ExactSnapshotDiff(source_.options, options_.source, base_, "", /*only_first=*/true);
      if (!Check(options_.source, any)) return std::nullopt;
      if (any->empty()) return Finish({base_, false, begun});
    }
    // The names of one pair sort by age, whatever the clock does.
    const int64_t number = base_.empty() ? 1 : std::strtoll(base_.c_str() + prefix_.size(), nullptr, 10) + 1;
    const std::string name = fmt::format("{}{:08}-{:x}", prefix_, number, begun / 1'000'000);
    if (!Prune(source_, options_.source, 1)) return std::nullopt;  // those of interrupted rounds
    const auto snapshot = source_.client->TakeSnapshot(options_.source, name);
    if (!Check(options_.source, snapshot)) return std::nullopt;
    if (!resumed && !unexpected->empty() && !KeepWhatIsOverwritten(begun)) return std::nullopt;
    if (!Copy(*snapshot, *unexpected)) return std::nullopt;
    const auto copy = target_.client->TakeSnapshot(options_.target, name);
    if (!Check(There(options_.target), copy)) return std::nullopt;
    const client::Xattr identity{kBaseAttribute, BaseMark(name, snapshot->made_at_ns, copy->made_at_ns)};
    if (!Check(There(options_.lock), target_.client->SetXattr(options_.lock, identity))) return std::nullopt;
    if (!Check(There(options_.lock), target_.client->RemoveXattr(options_.lock, kRoundAttribute))) return std::nullopt;
    base_ = name;
    return Finish({name, true, begun});
  }

  std::optional<MirroredState> Finish(MirroredState state) {
    if (!Prune(source_, options_.source, 1) || !Prune(target_, options_.target, options_.keep)) return std::nullopt;
    return state;
  }

  // The directory's snapshots that this pair has made, the oldest first, with their times.
  client::Result<std::map<std::string, int64_t>> OwnSnapshots(const ClusterSide& side, const std::string& path) const {
    const auto all = side.client->Snapshots(path);
    if (!all) return std::unexpected(all.error());
    std::map<std::string, int64_t> names;
    for (const client::Snapshot& snapshot : *all) {
      if (snapshot.path == path && snapshot.name.starts_with(prefix_)) names[snapshot.name] = snapshot.made_at_ns;
    }
    return names;
  }

  bool FindBase(const client::FileStatus& source) {
    const auto target = target_.client->Mkdir(options_.target, /*parents=*/true, 0700);
    if (!Check(There(options_.target), target)) return false;
    std::set<std::string> ends;
    using End = std::pair<const ClusterSide*, uint64_t>;
    for (const auto& [side, inode] : {End(&source_, source.inode), End(&target_, target->inode)}) {
      const auto cluster = side->client->ReportServers();
      if (!Check(side->client->master(), cluster)) return false;
      ends.insert(fmt::format("{}/{}", cluster->cluster_id, inode));
    }
    prefix_ = fmt::format("mirror-{}-", BytesToHex(Sha256(*ends.begin() + " " + *ends.rbegin())).substr(0, 8));
    const auto here = OwnSnapshots(source_, options_.source);
    const auto there = OwnSnapshots(target_, options_.target);
    if (!Check(options_.source, here) || !Check(options_.target, there)) return false;
    // A snapshot that somebody has made again under the same name has other content.
    const std::string known = MarkOn(target_, options_.lock, kBaseAttribute);
    for (const auto& [name, made_at_ns] : *there) {
      if (!here->contains(name)) continue;
      if (!known.starts_with(name + " ") || known == BaseMark(name, here->at(name), made_at_ns)) base_ = name;
    }
    return true;
  }

  std::string RoundMark() const { return base_.empty() ? prefix_ : base_; }

  // What has changed at the destination since the base. Without a base, one change stands for all its content.
  client::Result<std::vector<client::SnapshotChange>> UnexpectedChanges(bool accepted) const {
    if (base_.empty()) {
      const auto page = target_.client->List(options_.target, {}, 1);
      if (!page) return std::unexpected(page.error());
      if (accepted || page->entries.empty()) return std::vector<client::SnapshotChange>(page->entries.size());
      return std::unexpected(MirrorConflict("it is not empty, and has no snapshot in common with the source",
                                            "choose a new directory, or replace its content with --overwrite"));
    }
    auto changes = client::ExactSnapshotDiff(target_.options, options_.target, base_, "", /*only_first=*/!accepted);
    if (!changes || changes->empty() || accepted) return changes;
    return std::unexpected(MirrorConflict(
        fmt::format("it has been changed since the last round, for example ./{}", changes->back().path),
        fmt::format(
            "see 'picket snapshot diff {} {}' there, which omits new times and links; --overwrite undoes those changes",
            options_.target, base_)));
  }

  bool Copy(const client::Snapshot& snapshot, const std::vector<client::SnapshotChange>& unexpected) {
    client::Result<std::vector<client::SnapshotChange>> changes;
    if (!base_.empty()) changes = client::ExactSnapshotDiff(source_.options, options_.source, base_, snapshot.name);
    if (!Check(options_.source, changes)) return false;
    has_written_ = true;
    if (!Check(options_.lock, target_.client->SetXattr(options_.lock, {kRoundAttribute, RoundMark()}))) return false;
    PathSet paths;
    if (base_.empty()) {
      paths.Add("", /*whole=*/true);
    } else if (unexpected.empty()) {
      paths = RepeatRenames(*target_.client, options_.target, *changes);
    } else {
      AddChangedPaths(*changes, &paths);
      AddChangedPaths(unexpected, &paths);
    }
    SyncOptions sync;
    sync.checksum = sync.remove = sync.preserve = sync.archive = sync.exact = true;
    sync.threads = options_.threads;
    sync.bytes_per_second = options_.bytes_per_second;
    sync.only = &paths;
    const SyncOutcome outcome = SyncTrees(context_, {source_, target_}, sync, snapshot.content, options_.target);
    // Only the whole tree shows the other names of a file.
    if (outcome.names_unseen && !base_.empty() && !context_.HasFailed() && !Interrupted()) {
      sync.only = nullptr;
      SyncTrees(context_, {source_, target_}, sync, snapshot.content, options_.target);
    }
    return !context_.HasFailed() && !Interrupted();
  }

  // Keeps the base, and as many older snapshots as `keep` allows.
  bool Prune(const ClusterSide& side, const std::string& path, uint32_t keep) {
    const auto names = OwnSnapshots(side, path);
    if (!Check(path, names)) return false;
    uint32_t kept = 0;
    for (const std::string& name : *names | std::views::keys | std::views::reverse) {
      if (name <= base_ && ++kept <= keep) continue;
      if (!Check(path, side.client->RemoveSnapshot(path, name))) return false;
    }
    return true;
  }

  Context& context_;
  const ClusterSide source_;
  ClusterSide target_;
  const bool apart_;
  const MirrorOptions& options_;
  bool has_written_ = false;
  std::string prefix_;  // of the names of this pair's snapshots
  std::string base_;    // empty: there is none
};

}  // namespace

std::string DefaultMirrorLock(const std::string& directory) {
  return JoinPath(ParentPath(directory), fmt::format(".{}.mirror", BaseName(directory)));
}

std::optional<MirroredState> MirrorOnce(Context& context, const ClusterPair& clusters, const MirrorOptions& options) {
  return MirrorRound(context, clusters, options).Run();
}

}  // namespace picket::cli
