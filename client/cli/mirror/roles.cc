#include "client/cli/mirror/roles.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "client/cli/mirror/destination.h"
#include "client/cli/mirror/round.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"

namespace picket::cli {
namespace {

client::Result<std::string> LockOfMirror(client::Client& client, const MirroredDirectory& directory) {
  const auto record = FindDestinationRecord(client, directory.path);
  if (!record) return std::unexpected(record.error());
  if (!*record || (*record)->lock.empty())
    return directory.lock.empty() ? DefaultMirrorLock(directory.path) : directory.lock;
  if (directory.lock.empty() || directory.lock == (*record)->lock) return (*record)->lock;
  return std::unexpected(client::Error{.kind = client::ErrorKind::kInvalidArgument,
                                       .code = "INVALID_ARGUMENT",
                                       .message = "its mirror uses the lock " + (*record)->lock,
                                       .next_step = "leave out --lock"});
}

// The directory can also have the snapshots of a mirror from it, which may show an unfinished round.
client::Result<client::Snapshot> LastCompleteRound(client::Client& client, const std::string& path,
                                                   const std::string& lock) {
  const auto snapshots = client.Snapshots(path);
  if (!snapshots) return std::unexpected(snapshots.error());
  bool noted = false;
  const auto newest_with = [&](std::string_view prefix) {
    return std::find_if(snapshots->rbegin(), snapshots->rend(), [&](const client::Snapshot& snapshot) {
      return snapshot.path == path && snapshot.name.starts_with(prefix);
    });
  };
  for (const char* name : {kRoundNote, kBaseNote}) {
    const auto note = ReadMirrorNote(client, lock, name);
    if (!note) return std::unexpected(note.error());
    if (note->empty()) continue;
    noted = true;
    const auto found = newest_with(note->substr(0, note->find('-', kMirrorSnapshotPrefix.size())));
    if (found != snapshots->rend()) return *found;
  }
  // A former source has had no round if there was nothing to bring back.
  if (const auto found = newest_with(kMirrorSnapshotPrefix); !noted && found != snapshots->rend()) return *found;
  return std::unexpected(client::Error{
      .kind = client::ErrorKind::kNotFound,
      .code = "NOT_FOUND",
      .message = "it has no snapshot of a complete round of a mirror",
      .next_step =
          fmt::format("to use it as it is, stop its mirror and run 'picket mirror forget {}'", ShellQuoted(path))});
}

client::Result<> ClearGuardOfMirror(client::Client& client, const std::string& path, const std::string& lock) {
  const auto guard = client.GetGuard(path);
  if (!guard) return std::unexpected(guard.error());
  if (!*guard || (*guard)->path != path || (*guard)->lock != lock) return {};
  if (const auto cleared = client.ClearGuard(path); !cleared) return std::unexpected(cleared.error());
  return {};
}

client::Result<> AdmitMirrors(client::Client& client, const std::string& lock) {
  const auto reset = client.ResetLockMark(lock, std::nullopt);
  if (!reset && reset.error().kind != client::ErrorKind::kNotFound) return std::unexpected(reset.error());
  return {};
}

client::Result<> UndoUnfinishedRound(client::Client& client, MirrorDestination& destination,
                                     const client::Snapshot& last) {
  if (auto kept = destination.KeepInterrupted(/*limited=*/false); !kept) return kept;
  const auto restored = client.RestoreSnapshot(last.content, last.path, /*overwrite=*/true);
  if (!restored) return std::unexpected(restored.error());
  if (restored->failures.empty()) return destination.EndRound();
  client::Error error = restored->failures.front().error;
  error.message = fmt::format("{} cannot be brought back to the last complete round ({} in all): {}",
                              restored->failures.front().path, restored->failed, error.message);
  error.next_step += fmt::format("{}repeat this command, or use the directory as it is after 'picket mirror forget {}'",
                                 error.next_step.empty() ? "" : "; ", ShellQuoted(last.path));
  return std::unexpected(std::move(error));
}

client::Result<> PromoteUnderLock(Context& context, client::Client& client, const std::string& path,
                                  const std::string& lock) {
  MirrorDestination destination(context, client, path, lock, "");
  auto done = destination.Load();
  if (!done) return done;
  const auto last = LastCompleteRound(client, path, lock);
  if (!last) return std::unexpected(last.error());
  done = client.ReportMirror(client::MirrorEvent::kPromoted, {.path = path, .lock = lock});
  if (!done && done.error().kind != client::ErrorKind::kNoSpace) return done;  // a full table must not stop a fail-over
  const bool unfinished = !destination.unfinished_round().empty();
  done = unfinished ? UndoUnfinishedRound(client, destination, *last) : client::Result<>();
  if (done) done = destination.ClearRoundGuard();
  if (done) done = ClearGuardOfMirror(client, path, lock);
  if (!done) return done;
  if (context.options.json) {
    context.out.PrintJson(
        {{"path", path}, {"snapshot", last->name}, {"content", last->content}, {"rolled_back", unfinished}});
  } else {
    context.out.Print("{} is writable, and its mirror is fenced. The last complete round ended at {}{}.\n",
                      context.out.Name(path), UtcTime(last->made_at_ns, "%F %T UTC"),
                      unfinished ? "; the files of an unfinished one are in the trash" : "");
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

client::Result<> PromoteMirror(Context& context, client::Client& client, const MirroredDirectory& directory) {
  const auto lock = LockOfMirror(client, directory);
  if (!lock) return std::unexpected(lock.error());
  if (const auto last = LastCompleteRound(client, directory.path, *lock); !last) return std::unexpected(last.error());
  if (auto file = client.Stat(*lock); !file) {
    if (file.error().kind == client::ErrorKind::kNotFound) {
      file.error().next_step =
          "run this in the cluster of the mirror's destination, with the mirror's --lock if it has one";
    }
    return std::unexpected(file.error());
  }
  // After the reset, the token wins over an earlier promotion too, and is not refused because of a restore.
  if (const auto reset = client.ResetLockMark(*lock, 1); !reset) return std::unexpected(reset.error());
  constexpr uint32_t kWaitForWritersMs = 60'000;
  const auto held = client.TakeLock(*lock, {.wait_ms = kWaitForWritersMs, .token = 2});
  if (!held) return std::unexpected(held.error());
  const auto fenced = client.UnderLock((*held)->sequencer());
  auto promoted = fenced ? PromoteUnderLock(context, **fenced, directory.path, *lock) : std::unexpected(fenced.error());
  std::ignore = (*held)->Release();  // otherwise it runs out
  return promoted;
}

client::Result<> DemoteMirror(client::Client& client, const MirroredDirectory& directory, bool force) {
  const auto lock = LockOfMirror(client, directory);
  if (!lock) return std::unexpected(lock.error());
  if (const auto guard = client.SetGuard(directory.path, *lock, force); !guard) return std::unexpected(guard.error());
  const auto admitted = AdmitMirrors(client, *lock);
  return admitted ? client.ReportMirror(client::MirrorEvent::kDemoted, {.path = directory.path, .lock = *lock})
                  : admitted;
}

client::Result<> ForgetMirrors(client::Client& client, const std::string& path) {
  const auto record = FindDestinationRecord(client, path);
  if (!record) return std::unexpected(record.error());
  const std::string lock = *record && !(*record)->lock.empty() ? (*record)->lock : DefaultMirrorLock(path);
  auto done = ClearGuardOfMirror(client, path, lock);
  if (done && !ReadMirrorNote(client, lock, kRoundNote).value_or("").empty())
    done = client.RemoveXattr(lock, kRoundNote);
  if (done && *record && (*record)->promoted) done = AdmitMirrors(client, lock);
  if (done) done = client.ReportMirror(client::MirrorEvent::kForgotten, {.path = path});
  // A mirror that is started again by mistake still finds the promotion.
  if (done && *record && (*record)->promoted) done = client.ReportMirror(client::MirrorEvent::kPromoted, **record);
  return done;
}

client::Result<> ShowMirrors(Context& context, client::Client& client, const std::string& path) {
  auto ends = client.ListMirrors(path);
  if (!ends) return std::unexpected(ends.error());
  std::ranges::sort(*ends, {},
                    [](const client::MirrorEnd& end) { return std::tie(end.path, end.is_source, end.peer); });
  Json entries = Json::array();
  Table table({{"DIRECTORY"}, {"MIRRORED"}, {"STATE"}, {"COMPLETE AS OF"}, {"MAX LAG"}, {"FAILURE"}});
  for (const client::MirrorEnd& end : *ends) {
    table.Add({context.out.Name(end.path),
               end.peer.empty() ? "-" : (end.is_source ? "to " : "from ") + Escaped(end.peer), StateOfMirror(end),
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
    context.out.Write(ends->empty() ? "No mirror.\n" : table.Render());
  }
  return {};
}

}  // namespace picket::cli
