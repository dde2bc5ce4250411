#include "client/cli/mirror/round.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "client/blocking/error_map.h"
#include "client/cli/engine/sync/tree_sync.h"
#include "client/cli/mirror/carrier.h"
#include "client/cli/mirror/destination.h"
#include "client/cli/mirror/local_claim.h"
#include "client/cli/mirror/object_steps.h"
#include "client/cli/mirror/patcher.h"
#include "client/cli/mirror/renames.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/hex.h"
#include "common/identity/cluster_secret.h"
#include "picket/protection.h"

namespace picket::cli {
namespace {

std::string BaseMark(const std::string& name, int64_t source_ns, int64_t target_ns) {
  return fmt::format("{} {} {}", name, source_ns, target_ns);
}

int64_t MirrorClock() { return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count(); }

bool IsHeldByAnother(const client::Error& error) { return error.code == "LEASE_CONFLICT"; }

class MirrorRound {
 public:
  MirrorRound(Context& context, const ClusterPair& clusters, const MirrorOptions& options)
      : context_(context),
        source_(clusters.source),
        target_(clusters.target),
        apart_(clusters.apart()),
        options_(options) {}

  std::optional<MirroredState> Run(bool* busy) {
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
    if (target && !Check(There(options_.target), CheckNotPromoted())) return std::nullopt;
    const bool lock_is_new = IsAbsent(target_.client->Stat(options_.lock));
    // The lock of a killed mirror on this machine is taken over at once, but not that of a live one.
    const LocalFd claim = ClaimOnThisMachine("picket-mirror-" + BytesToHex(Sha256(options_.lock)));
    const auto lock = TakeLock(claim ? SyncWriterId() : "");
    *busy = !lock && IsHeldByAnother(lock.error());
    if (!Check(There(options_.lock), lock)) return std::nullopt;
    auto fenced = target_.client->UnderLock((*lock)->sequencer());
    std::optional<MirroredState> state;
    if (Check(options_.lock, fenced)) {
      const ClusterSide unfenced = std::exchange(target_, {fenced->get(), target_.options});
      MirrorDestination destination(context_, **fenced, options_.target, options_.lock, There(""));
      state = RunLocked(*source, destination);
      if (!Check(There(options_.target), destination.ClearRoundGuard())) state.reset();
      if (!state && !has_written_) RemoveWhatIsNew(IsAbsent(target), lock_is_new);
      target_ = unfenced;
    }
    if (context_.FirstFailure().contains("STALE_")) {
      if (const auto usable = CheckNotPromoted(); !usable)
        context_.Warn(There(options_.target), usable.error().ToString());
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
    if (lock && MarkOn(target_, options_.lock, kRoundNote).empty() &&
        MarkOn(target_, options_.lock, kBaseNote).empty()) {
      std::ignore = target_.client->Remove(options_.lock, {.skip_trash = true});
    }
  }

  // For messages, since both clusters may have that path.
  std::string There(const std::string& path) const { return apart_ ? UriIn(*target_.client, path) : path; }

  client::Result<std::unique_ptr<client::Lock>> TakeLock(std::string writer_id) const {
    const auto parent = target_.client->Mkdir(ParentPath(options_.lock), /*parents=*/true);
    auto lock = parent ? target_.client->TakeLock(options_.lock, {.writer_id = std::move(writer_id)})
                       : std::unexpected(parent.error());
    if (lock) return lock;
    client::Error& error = lock.error();
    error.message = "the mirror cannot take this lock: " + error.message;
    if (error.kind == client::ErrorKind::kPermissionDenied) error.next_step = "choose another file with --lock";
    if (IsHeldByAnother(error)) error.next_step = "another mirror to this destination runs; wait until it ends";
    return lock;
  }

  // For a lock that the user may be unable to read.
  static std::string MarkOn(const ClusterSide& side, const std::string& lock, std::string_view name) {
    return ReadMirrorNote(*side.client, lock, name).value_or("");
  }

  // The mark of the lock is what fences a mirror. This explains it, and also stops one that uses another lock.
  client::Result<> CheckNotPromoted() const {
    PICKET_ASSIGN(record, FindDestinationRecord(*target_.client, options_.target));
    if (!record || !record->promoted) return {};
    return client::PublicFailure(Code::kStaleLock,
                                 "it has been promoted, so people work there and no mirror may change it",
                                 fmt::format("stop this mirror, and mirror their work back; 'picket mirror demote "
                                             "{}' in that cluster makes it a destination again",
                                             ShellQuoted(options_.target)));
  }

  // After a fail-back, the source may have files that an interrupted round has copied in part.
  client::Result<> CheckSourceIsComplete() const {
    PICKET_ASSIGN(record, FindDestinationRecord(*source_.client, options_.source));
    std::set<std::string> locks{record ? record->lock : DefaultMirrorLock(options_.source)};
    if (apart_) locks.insert(options_.lock);
    for (const std::string& lock : locks) {
      if ((!apart_ && lock == options_.lock) || MarkOn(source_, lock, kRoundNote) != RoundMark()) continue;
      return client::PublicFailure(
          Code::kConflict, "a round of the mirror to this directory was not finished, so files in it may be incomplete",
          fmt::format("go back to its last complete round with 'picket mirror promote --lock {0} {1}' in that cluster; "
                      "if people have worked there, check its files and run 'picket mirror forget {1}' instead",
                      ShellQuoted(lock), ShellQuoted(options_.source)));
    }
    return {};
  }

  bool wants_lasting_guard() const { return options_.guard.value_or(apart_ && base_.empty()); }

  // Without a guard, a round could overwrite what others change meanwhile.
  client::Result<> Guard(MirrorDestination& destination) {
    auto guarded = destination.Guard(/*force=*/options_.overwrite);
    if (guarded) return guarded;
    client::Error& error = guarded.error();
    if (error.kind == client::ErrorKind::kLeaseHeld)
      error.next_step = "stop those writers, or fence them with --overwrite";
    error.message = "a round must keep other writers out: " + error.message;
    return guarded;
  }

  // The files of the destination that cannot be read, as changes.
  client::Result<std::vector<client::SnapshotChange>> DamagedFiles() const {
    std::vector<client::SnapshotChange> damaged;
    PICKET_ASSIGN(cluster, target_.client->Report());
    if (cluster.chunks_missing == 0 && !options_.overwrite) return damaged;
    const std::string top = JoinPath(options_.target, "");
    std::string cursor;
    do {
      PICKET_ASSIGN(page, target_.client->Fsck(options_.target, {}, cursor));
      for (const client::FileCheck& file : page.files) {
        if (file.health < client::Health::kMissing || !file.path.starts_with(top) || file.path.contains("/.snapshot/"))
          continue;
        damaged.emplace_back().path = file.path.substr(top.size());
      }
      cursor = page.cursor;
    } while (!cursor.empty() && !Interrupted());
    if (!damaged.empty()) {
      context_.Warn(There(top + damaged.front().path),
                    fmt::format("cannot be read, and is copied again ({} in all)", damaged.size()));
    }
    return damaged;
  }

  std::optional<MirroredState> RunLocked(const client::FileStatus& source, MirrorDestination& destination) {
    const std::string there = There(options_.target);
    if (!Check(There(options_.lock), destination.Load())) return std::nullopt;
    if (!FindBase(source) || !Check(options_.source, CheckSourceIsComplete())) return std::nullopt;
    SettingsCarrier carrier(context_, *source_.client, *target_.client, options_, There(""));
    if (!Check(there, carrier.Load()) || !Check(options_.source, carrier.CheckQuotas())) return std::nullopt;
    const bool full = options_.full || carrier.needs_full_round(base_);
    const bool resumed = destination.unfinished_round() == RoundMark();
    auto unexpected = UnexpectedChanges(resumed || options_.overwrite);
    if (!Check(there, unexpected)) return std::nullopt;
    const auto damaged = DamagedFiles();
    if (!Check(there, damaged)) return std::nullopt;
    const int64_t begun = MirrorClock();
    bool idle = !base_.empty() && unexpected->empty() && damaged->empty() && !full;
    if (idle) {
      const auto any = client::ExactSnapshotDiff(source_.options, options_.source, base_, "", /*only_first=*/true);
      if (!Check(options_.source, any)) return std::nullopt;
      idle = any->empty();
    }
    if (idle) {
      if (wants_lasting_guard() && !(Check(there, Guard(destination)) && Check(there, destination.KeepGuard())))
        return std::nullopt;
      if (!Check(there, carrier.Update(base_))) return std::nullopt;
      return Finish({base_, false, begun}, destination);
    }
    // The names of one pair sort by age, whatever the clock does.
    const int64_t number = base_.empty() ? 1 : std::strtoll(base_.c_str() + prefix_.size(), nullptr, 10) + 1;
    const std::string name = fmt::format("{}{:08}-{:x}", prefix_, number, begun / 1'000'000);
    if (!Prune(source_, options_.source, 1)) return std::nullopt;  // those of interrupted rounds
    const auto snapshot = source_.client->TakeSnapshot(options_.source, name);
    if (!Check(options_.source, snapshot) || !Check(there, Begin(destination, resumed, &*unexpected)))
      return std::nullopt;
    unexpected->insert(unexpected->end(), damaged->begin(), damaged->end());
    if (!Check(there, carrier.Begin(name)) || !Copy(*snapshot, *unexpected, carrier.rules(), full) ||
        !Check(there, carrier.Store(name))) {
      return std::nullopt;
    }
    const auto copy = target_.client->TakeSnapshot(options_.target, name);
    if (!Check(there, copy)) return std::nullopt;
    const client::Xattr identity{kBaseNote, BaseMark(name, snapshot->made_at_ns, copy->made_at_ns)};
    if (!Check(There(options_.lock), target_.client->SetXattr(options_.lock, identity))) return std::nullopt;
    base_ = name;
    return Finish({name, true, begun}, destination);
  }

  // Shuts others out, and keeps what they have changed until then.
  client::Result<> Begin(MirrorDestination& destination, bool resumed,
                         std::vector<client::SnapshotChange>* unexpected) {
    if (!destination.guarded()) {
      PICKET_TRY(Guard(destination));
      PICKET_ASSIGN(until_now, UnexpectedChanges(resumed || options_.overwrite));
      *unexpected = std::move(until_now);
    }
    if (!unexpected->empty())
      PICKET_TRY(resumed ? destination.KeepInterrupted(/*limited=*/true) : destination.KeepOverwritten());
    has_written_ = true;
    if (wants_lasting_guard()) PICKET_TRY(destination.KeepGuard());
    PICKET_TRY(destination.BeginRound(RoundMark()));
    Report(client::MirrorEvent::kBegun);
    return {};
  }

  std::optional<MirroredState> Finish(MirroredState state, MirrorDestination& destination) {
    if (!Check(There(options_.lock), destination.EndRound())) return std::nullopt;
    if (!Prune(source_, options_.source, 1) || !Prune(target_, options_.target, options_.keep)) return std::nullopt;
    const int64_t round_ms = std::clamp<int64_t>((MirrorClock() - state.as_of_ns) / 1'000'000, 0, UINT32_MAX);
    Report(client::MirrorEvent::kSucceeded, static_cast<uint32_t>(round_ms));
    return state;
  }

  // The copy matters more than its record, so a failure is only a warning.
  void Report(client::MirrorEvent event, uint32_t round_ms = 0) {
    const auto tell = [&](client::Client& client, client::MirrorEnd end) {
      end.pair = prefix_;
      end.max_lag_ms = options_.max_lag_ms;
      const auto told = client.ReportMirror(event, end, round_ms);
      if (told || event == client::MirrorEvent::kBegun) return;
      context_.Warn(UriIn(client, end.path),
                    "the cluster's status will not show this round: " + told.error().ToString());
    };
    tell(*target_.client,
         {.path = options_.target, .peer = UriIn(*source_.client, options_.source), .lock = options_.lock});
    tell(*source_.client, {.path = options_.source, .is_source = true, .peer = options_.typed_target});
  }

  // The directory's snapshots that this pair has made, the oldest first, with their times.
  client::Result<std::map<std::string, int64_t>> OwnSnapshots(const ClusterSide& side, const std::string& path) const {
    PICKET_ASSIGN(all, side.client->Snapshots(path));
    std::map<std::string, int64_t> names;
    for (const client::Snapshot& snapshot : all) {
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
    prefix_ = fmt::format("{}{}-", kMirrorSnapshotPrefix,
                          BytesToHex(Sha256(*ends.begin() + " " + *ends.rbegin())).substr(0, 8));
    const auto here = OwnSnapshots(source_, options_.source);
    const auto there = OwnSnapshots(target_, options_.target);
    if (!Check(options_.source, here) || !Check(options_.target, there)) return false;
    // A snapshot that somebody has made again under the same name has other content.
    const auto note = ReadMirrorNote(*target_.client, options_.lock, kBaseNote);
    if (!Check(There(options_.lock), note)) return false;
    const std::string& known = *note;
    last_received_ = known.substr(0, known.find(' '));
    for (const auto& [name, made_at_ns] : *there) {
      if (!here->contains(name)) continue;
      if (!known.starts_with(name + " ") || known == BaseMark(name, here->at(name), made_at_ns)) base_ = name;
    }
    return true;
  }

  std::string RoundMark() const { return base_.empty() ? prefix_ : base_; }

  static std::string ContentOf(const std::string& directory, const std::string& snapshot) {
    return JoinPath(JoinPath(directory, ".snapshot"), snapshot);
  }

  // A source that lacks the destination's last round has been restored or rebuilt, and must not simply win.
  client::Result<> CheckNotAhead() const {
    const bool later = base_.empty() || (last_received_.starts_with(prefix_) && last_received_ > base_);
    if (last_received_.empty() || !later || IsAbsent(target_.client->Stat(ContentOf(options_.target, last_received_))))
      return {};
    return client::PublicFailure(
        Code::kConflict,
        fmt::format("it has the round {}, {}; if the source was restored or rebuilt, this copy is the better one",
                    last_received_,
                    base_.empty() ? "but no snapshot in common with the source" : "which the source lacks"),
        fmt::format("compare the two; to keep this one, run 'picket mirror promote {}' there and mirror it back",
                    ShellQuoted(options_.target)));
  }

  // What has changed at the destination since the base. Without a base, one change stands for all its content.
  client::Result<std::vector<client::SnapshotChange>> UnexpectedChanges(bool accepted) const {
    PICKET_TRY(accepted ? client::Result<>() : CheckNotAhead());
    if (base_.empty()) {
      PICKET_ASSIGN(page, target_.client->List(options_.target, {}, 1));
      if (accepted || page.entries.empty()) return std::vector<client::SnapshotChange>(page.entries.size());
      return client::PublicFailure(Code::kConflict, "it is not empty, and has no snapshot in common with the source",
                                   "choose a new directory, or replace its content with --overwrite");
    }
    auto changes = client::ExactSnapshotDiff(target_.options, options_.target, base_, "", /*only_first=*/!accepted);
    if (!changes || changes->empty() || accepted) return changes;
    return client::PublicFailure(
        Code::kConflict,
        fmt::format("it has been changed since the last round, for example ./{}", changes->back().path),
        fmt::format("see 'picket snapshot diff {} {}' there, which omits new times and links; mirror "
                    "those changes back, or move them into a snapshot with --overwrite",
                    ShellQuoted(options_.target), base_));
  }

  bool Copy(const client::Snapshot& snapshot, const std::vector<client::SnapshotChange>& unexpected, EntryRules rules,
            bool full) {
    client::Result<std::vector<client::SnapshotChange>> changes;
    if (!base_.empty()) changes = client::ExactSnapshotDiff(source_.options, options_.source, base_, snapshot.name);
    if (!Check(options_.source, changes)) return false;
    PathSet paths;
    if (base_.empty()) {
      paths.Add("", /*whole=*/true);
    } else if (unexpected.empty()) {
      paths = RepeatRenames(*target_.client, options_.target, *changes);
    } else {
      AddChangedPaths(*changes, &paths);
      AddChangedPaths(unexpected, &paths);
    }
    if (full) paths.Add("", /*whole=*/true);
    if (!base_.empty()) rules.base = ContentOf(options_.source, base_);
    SyncOptions sync;
    sync.max_replication = rules.max_replication;
    sync.checksum = sync.remove = sync.preserve = sync.archive = sync.exact = true;
    sync.threads = options_.threads;
    sync.bytes_per_second = options_.bytes_per_second;
    sync.only = &paths;
    Patcher patcher(context_, *source_.client, *target_.client,
                    {options_.source, snapshot.content, ContentOf(options_.source, base_),
                     ContentOf(options_.target, base_), rules.max_replication},
                    *changes);
    sync.extend_steps = [&](PlanSteps* steps) {
      if (!base_.empty()) patcher.Extend(steps);
      AddObjectSteps(context_, *source_.client, *target_.client, rules, snapshot.content, options_.target, steps);
    };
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
  std::string prefix_;         // of the names of this pair's snapshots
  std::string base_;           // empty: there is none
  std::string last_received_;  // the snapshot of the last round to this destination, from any source
};

}  // namespace

std::string UriIn(const client::Client& client, const std::string& path) {
  return fmt::format("picket://{}{}", client.master(), path);
}

std::string DefaultMirrorLock(const std::string& directory) {
  return JoinPath(ParentPath(directory), fmt::format(".{}.mirror", BaseName(directory)));
}

std::optional<MirroredState> MirrorOnce(Context& context, const ClusterPair& clusters, const MirrorOptions& options,
                                        bool* busy) {
  return MirrorRound(context, clusters, options).Run(busy);
}

}  // namespace picket::cli
