#include "client/cli/mirror/roles.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "client/blocking/error_map.h"
#include "client/cli/mirror/destination.h"
#include "client/cli/mirror/object_steps.h"
#include "client/cli/mirror/role_change.h"
#include "client/cli/mirror/round.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/error.h"
#include "picket/protection.h"

namespace picket::cli {
namespace {

client::Result<std::string> LockOfMirror(client::Client& client, const MirroredDirectory& directory) {
  PICKET_ASSIGN(record, FindDestinationRecord(client, directory.path));
  if (!record || record->lock.empty())
    return directory.lock.empty() ? DefaultMirrorLock(directory.path) : directory.lock;
  if (directory.lock.empty() || directory.lock == record->lock) return record->lock;
  return client::PublicFailure(Code::kInvalidArgument, "its mirror uses the lock " + record->lock, "leave out --lock");
}

// The directory can also have the snapshots of a mirror from it, which may show an unfinished round.
client::Result<client::Snapshot> LastCompleteRound(client::Client& client, const std::string& path,
                                                   const std::string& lock) {
  PICKET_ASSIGN(snapshots, client.Snapshots(path));
  bool noted = false;
  const auto newest_with = [&](std::string_view prefix) {
    return std::find_if(snapshots.rbegin(), snapshots.rend(), [&](const client::Snapshot& snapshot) {
      return snapshot.path == path && snapshot.name.starts_with(prefix);
    });
  };
  for (const char* name : {kRoundNote, kBaseNote}) {
    PICKET_ASSIGN(note, ReadMirrorNote(client, lock, name));
    if (note.empty()) continue;
    noted = true;
    const auto found = newest_with(note.substr(0, note.find('-', kMirrorSnapshotPrefix.size())));
    if (found != snapshots.rend()) return *found;
  }
  // A former source has had no round if there was nothing to bring back.
  if (const auto found = newest_with(kMirrorSnapshotPrefix); !noted && found != snapshots.rend()) return *found;
  return client::PublicFailure(
      Code::kNotFound, "it has no snapshot of a complete round of a mirror",
      fmt::format("to use it as it is, stop its mirror and run 'picket mirror forget {}'", ShellQuoted(path)));
}

client::Result<> ClearGuardOfMirror(client::Client& client, const std::string& path, const std::string& lock) {
  PICKET_ASSIGN(guard, client.GetGuard(path));
  if (!guard || guard->path != path || guard->lock != lock) return {};
  return OutcomeOf(client.ClearGuard(path));
}

client::Result<> AdmitMirrors(client::Client& client, const std::string& lock) {
  const auto reset = client.ResetLockMark(lock, std::nullopt);
  if (!reset && reset.error().kind != client::ErrorKind::kNotFound) return std::unexpected(reset.error());
  return {};
}

bool IsRefusal(const client::Error& error) {
  using Kind = client::ErrorKind;
  return error.kind != Kind::kUnavailable && error.kind != Kind::kTimeout && error.kind != Kind::kInternal &&
         error.code != "STALE_LOCK";
}

// Takes the lock with a token, which ends a running round and keeps every mirror out until AdmitMirrors.
client::Result<> UnderMirrorLock(const ClusterSide& side, const std::string& lock,
                                 const std::function<client::Result<>(const ClusterSide&)>& work) {
  // After the reset, the token wins over an earlier promotion too, and is not refused because of a restore.
  PICKET_TRY(side.client->ResetLockMark(lock, 1));
  constexpr uint32_t kWaitForWritersMs = 60'000;
  PICKET_ASSIGN(held, side.client->TakeLock(lock, {.wait_ms = kWaitForWritersMs, .token = 2}));
  const auto fenced = side.client->UnderLock(held->sequencer());
  auto done = fenced ? work({fenced->get(), side.options}) : std::unexpected(fenced.error());
  std::ignore = held->Release();  // otherwise it runs out
  return done;
}

client::Result<> ReportPromotion(client::Client& client, const std::string& path, const std::string& lock) {
  proto::MirrorRequest request = MirrorRequestFor(proto::MirrorRequest::PROMOTE, path, lock);
  request.set_wakes(true);
  const auto told = CallMaster(client, request);
  // A full table must not stop a fail-over.
  return told || told.error().kind == client::ErrorKind::kNoSpace ? client::Result<>() : std::unexpected(told.error());
}

// A restore makes new inodes, which lack what is only for a mirror's copy.
client::Result<> RestoreEntrySettings(Context& context, const ClusterSide& side, const client::Snapshot& last) {
  PICKET_ASSIGN(changes, client::ExactSnapshotDiff(side.options, last.path, last.name, ""));
  std::vector<std::pair<std::string, bool>> pending;  // a name, and whether all below it is new
  for (const client::SnapshotChange& change : changes) {
    if (change.kind == client::SnapshotChange::Kind::kDeleted) continue;
    const bool renamed = change.kind == client::SnapshotChange::Kind::kRenamed;
    pending.emplace_back(renamed ? change.target : change.path, change.kind != client::SnapshotChange::Kind::kModified);
  }
  while (!pending.empty()) {
    const auto [name, whole] = std::move(pending.back());
    pending.pop_back();
    const std::string source = PathInTree(last.content, name);
    const auto shown = side.client->Stat(source);
    if (!shown && shown.error().kind != client::ErrorKind::kNotFound) return std::unexpected(shown.error());
    if (!shown || shown->special.kind != client::SpecialKind::kNone) continue;
    const bool directory = shown->type == client::FileType::kDirectory;
    PICKET_TRY(CopyEntryState(context, *side.client, *side.client, {.as_stored = true}, source,
                              PathInTree(last.path, name), directory, /*present=*/true));
    if (!directory || !whole) continue;
    PICKET_TRY(side.client->ForEachEntry(source, [&](const client::FileStatus& entry) {
      pending.emplace_back(JoinPath(name, BaseName(entry.path)), true);
    }));
  }
  return {};
}

client::Result<> UndoUnfinishedRound(Context& context, const ClusterSide& side, MirrorDestination& destination,
                                     const client::Snapshot& last, bool dormant) {
  PICKET_TRY(destination.KeepInterrupted(/*limited=*/false));
  const auto restored = side.client->RestoreSnapshot(last.content, last.path, /*overwrite=*/true);
  if (restored && restored->failures.empty()) {
    const auto done = dormant ? RestoreEntrySettings(context, side, last) : client::Result<>();
    return done ? destination.EndRound() : done;
  }
  client::Error error = restored ? restored->failures.front().error : restored.error();
  error.message = fmt::format("{} cannot be brought back to the last complete round: {}",
                              restored ? restored->failures.front().path : "it", error.message);
  if (error.code == "QUOTA_EXCEEDED") error.next_step = "have a superuser raise that quota with 'picket quota set'";
  error.next_step += fmt::format("{}repeat this command. Keep {}, which has that round and can be read meanwhile",
                                 error.next_step.empty() ? "" : "; then ", last.content);
  return std::unexpected(std::move(error));
}

void PrintPromoted(Context& context, const std::string& path, const std::optional<client::Snapshot>& last,
                   bool rolled_back, const TreeSettings& settings) {
  if (context.options.json) {
    Json in_force = Json::array();
    for (const proto::TreeSetting& setting : settings) {
      in_force.push_back({{"path", PathInTree(path, setting.path())}, {"setting", DescribeSetting(setting, path)}});
    }
    return context.out.PrintJson({{"path", path},
                                  {"snapshot", last ? last->name : ""},
                                  {"content", last ? last->content : ""},
                                  {"rolled_back", rolled_back},
                                  {"settings", std::move(in_force)}});
  }
  context.out.Print("{} is writable, and its mirror is fenced.", context.out.Name(path));
  if (last) {
    context.out.Print(" The last complete round ended at {}{}.", UtcTime(last->made_at_ns, "%F %T UTC"),
                      rolled_back ? "; the files of an unfinished one are in the trash" : "");
  }
  context.out.Write("\n");
  for (const proto::TreeSetting& setting : settings) {
    const proto::CarriedLock& lock = setting.has_volume() ? setting.volume().lock() : setting.guard();
    context.out.Print("In force at {}: {}{}\n", context.out.Name(PathInTree(path, setting.path())),
                      context.out.Name(DescribeSetting(setting, path)),
                      lock.has_mark() ? fmt::format(", and the mark {}", lock.mark()) : "");
  }
}

class Promotion {
 public:
  Promotion(Context& context, std::string path, std::string lock)
      : context_(context), path_(std::move(path)), lock_(std::move(lock)) {}

  // Reads the state, and fails unless there is something to promote.
  client::Result<> Load(client::Client& client) {
    const auto record = FindDestinationRecord(client, path_);
    PICKET_ASSIGN(dormant, record ? LoadDormant(client, path_) : std::unexpected(record.error()));
    dormant_ = std::move(dormant);
    promoted_ = record->value_or(client::MirrorEnd()).promoted;
    const auto last = LastCompleteRound(client, path_, lock_);
    last_ = last ? std::optional(*last) : std::nullopt;
    if (last || last.error().kind != client::ErrorKind::kNotFound) return OutcomeOf(last);
    // A demoted source, or a copy whose mirror was forgotten, needs no round to get its settings.
    const bool untouched = ReadMirrorNote(client, lock_, kRoundNote).value_or("?").empty();
    return untouched && dormant_.version && (dormant_.own() || !*record) ? client::Result<>()
                                                                         : std::unexpected(last.error());
  }
  const DormantState& dormant() const { return dormant_; }
  bool promoted() const { return promoted_; }

  client::Result<> RunLocked(const ClusterSide& side) {
    client::Client& client = *side.client;
    MirrorDestination destination(context_, client, path_, lock_, "");
    PICKET_TRY(destination.Load());
    PICKET_TRY(Load(client));
    if (!dormant_.version && !promoted_) {
      context_.Warn(path_,
                    "not carried: guards and other settings, since a program of release 0.5.0 or older took "
                    "part in its rounds; set them again");
    }
    const bool unfinished = !destination.unfinished_round().empty();
    if (unfinished && last_)
      PICKET_TRY(UndoUnfinishedRound(context_, side, destination, *last_, dormant_.version.has_value()));
    RoleChange change(context_, side, path_, lock_, dormant_);
    PICKET_TRY(change.BeginWaking());
    promoted_ = true;
    PICKET_TRY(ReportPromotion(client, path_, lock_));
    PICKET_TRY(destination.KeepGuard());  // the next step ends it
    PICKET_ASSIGN(settings, dormant_.version ? change.Wake(/*only_guards=*/false) : TreeSettings());
    PICKET_TRY(ClearGuardOfMirror(client, path_, lock_));
    PrintPromoted(context_, path_, last_, unfinished, settings);
    return {};
  }

 private:
  Context& context_;
  const std::string path_;
  const std::string lock_;
  DormantState dormant_;
  std::optional<client::Snapshot> last_;
  bool promoted_ = false;
};

// Without a promotion, only guards and marks come into force, unless the settings are the directory's own.
client::Result<> WakeForgotten(Context& context, const ClusterSide& side, const std::string& path,
                               const std::string& lock, const DormantState& before) {
  const auto guards = [](const proto::TreeSetting& setting) { return setting.has_guard() || setting.has_mark(); };
  const auto wake = [&](const ClusterSide& locked) -> client::Result<> {
    PICKET_ASSIGN(dormant, LoadDormant(*locked.client, path));
    RoleChange change(context, locked, path, lock, dormant);
    const auto begun = change.BeginWaking();
    return begun ? OutcomeOf(change.Wake(/*only_guards=*/!dormant.own())) : begun;
  };
  if (before.own() || std::ranges::any_of(before.settings, guards)) {
    DormantState needed = before;
    if (!before.own()) std::erase_if(needed.settings, std::not_fn(guards));
    PICKET_TRY(PrepareWaking(context, *side.client, path, needed));
    PICKET_TRY(UnderMirrorLock(side, lock, wake));
    PICKET_TRY(AdmitMirrors(*side.client, lock));
  }
  const auto rest =
      std::ranges::count_if(before.settings, [&](const auto& one) { return !guards(one) && !one.has_omitted(); });
  if (!before.own() && (rest > 0 || before.has_public_objects)) {
    context.Warn(path, fmt::format("its source's quotas, schedules, volumes, bucket settings and public objects stay "
                                   "dormant; 'picket mirror promote {}' puts them in force",
                                   ShellQuoted(path)));
  }
  return {};
}

const char* StateOfMirror(const client::MirrorEnd& end) {
  if (end.promoted) return "promoted";
  if (!end.failure.empty()) return "failing";
  if (end.late) return "late";
  return end.as_of_ns == 0 ? "starting" : "ok";
}

}  // namespace

client::Result<> PromoteMirror(Context& context, const ClusterSide& side, const MirroredDirectory& directory) {
  client::Client& client = *side.client;
  PICKET_ASSIGN(lock, LockOfMirror(client, directory));
  Promotion promotion(context, directory.path, lock);
  PICKET_TRY(promotion.Load(client));
  if (auto file = client.Stat(lock); !file) {
    if (file.error().kind == client::ErrorKind::kNotFound) {
      file.error().next_step =
          "run this in the cluster of the mirror's destination, with the mirror's --lock if it has one";
    }
    return std::unexpected(file.error());
  }
  PICKET_TRY(PrepareWaking(context, client, directory.path, promotion.dormant()));
  auto done = UnderMirrorLock(side, lock, std::bind_front(&Promotion::RunLocked, &promotion));
  // It is still a copy, so its mirror may go on.
  if (!done && IsRefusal(done.error()) && !promotion.promoted()) std::ignore = AdmitMirrors(client, lock);
  return done;
}

client::Result<> DemoteMirror(Context& context, const ClusterSide& side, const MirroredDirectory& directory,
                              bool force) {
  client::Client& client = *side.client;
  const std::string& path = directory.path;
  const auto lock = LockOfMirror(client, directory);
  const auto dormant = lock ? LoadDormant(client, path) : std::unexpected(lock.error());
  const auto guard = dormant ? client.GetGuard(path) : std::unexpected(dormant.error());
  PICKET_ASSIGN(record, guard ? FindDestinationRecord(client, path) : std::unexpected(guard.error()));
  const client::Guard present = guard->value_or(client::Guard());
  const bool is_copy = present.path == path && present.lock == *lock && !dormant->changing;
  client::Result<> done;
  if (is_copy) {
    done = OutcomeOf(client.SetGuard(path, *lock, force));
  } else {
    PICKET_TRY(client.Mkdir(ParentPath(*lock), /*parents=*/true));
    done = UnderMirrorLock(side, *lock, [&](const ClusterSide& locked) -> client::Result<> {
      PICKET_ASSIGN(state, LoadDormant(*locked.client, path));
      return RoleChange(context, locked, path, *lock, std::move(state)).Sleep(force);
    });
    if (!done && IsRefusal(done.error()) && !record.value_or(client::MirrorEnd()).promoted) {
      std::ignore = AdmitMirrors(client, *lock);
    }
  }
  if (done) done = AdmitMirrors(client, *lock);
  return done ? client.ReportMirror(client::MirrorEvent::kDemoted, {.path = path, .lock = *lock}) : done;
}

client::Result<> ForgetMirrors(Context& context, const ClusterSide& side, const std::string& path) {
  client::Client& client = *side.client;
  const auto record = FindDestinationRecord(client, path);
  PICKET_ASSIGN(dormant, record ? LoadDormant(client, path) : std::unexpected(record.error()));
  const client::MirrorEnd end = record->value_or(client::MirrorEnd());
  const std::string lock = end.lock.empty() ? DefaultMirrorLock(path) : end.lock;
  PICKET_TRY(WakeForgotten(context, side, path, lock, dormant));
  PICKET_TRY(ClearGuardOfMirror(client, path, lock));
  if (!ReadMirrorNote(client, lock, kRoundNote).value_or("").empty()) PICKET_TRY(client.RemoveXattr(lock, kRoundNote));
  if (end.promoted) PICKET_TRY(AdmitMirrors(client, lock));
  PICKET_TRY(client.ReportMirror(client::MirrorEvent::kForgotten, {.path = path}));
  // A mirror that is started again by mistake still finds the promotion.
  if (!end.promoted) return {};
  return dormant.version ? ReportPromotion(client, path, lock)
                         : client.ReportMirror(client::MirrorEvent::kPromoted, end);
}

client::Result<> ShowMirrors(Context& context, client::Client& client, const std::string& path) {
  PICKET_ASSIGN(ends, client.ListMirrors(path));
  std::ranges::sort(ends, {}, [](const client::MirrorEnd& end) { return std::tie(end.path, end.is_source, end.peer); });
  Json entries = Json::array();
  Table table({{"DIRECTORY"}, {"MIRRORED"}, {"STATE"}, {"COMPLETE AS OF"}, {"MAX LAG"}, {"FAILURE"}});
  for (const client::MirrorEnd& end : ends) {
    table.Add({context.out.Name(end.path),
               end.peer.empty() ? "not yet" : (end.is_source ? "to " : "from ") + Escaped(end.peer), StateOfMirror(end),
               end.as_of_ns == 0 ? "-" : LocalTime(end.as_of_ns, "%F %T"),
               end.max_lag_ms == 0 ? "-" : DurationText(end.max_lag_ms / 1000), Escaped(end.failure)});
    entries.push_back({{"path", end.path},
                       {"role", end.is_source ? "source" : "destination"},
                       {"peer", end.peer},
                       {"state", StateOfMirror(end)},
                       {"as_of", end.as_of_ns == 0 ? Json() : Json(UtcTime(end.as_of_ns))},
                       {"max_lag_ms", end.max_lag_ms},
                       {"failure", end.failure}});
  }
  if (context.options.json) {
    context.out.PrintJson({{"mirrors", std::move(entries)}});
  } else {
    context.out.Write(ends.empty() ? "No mirror.\n" : table.Render());
  }
  return {};
}

}  // namespace picket::cli
