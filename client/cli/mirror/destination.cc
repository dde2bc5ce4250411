#include "client/cli/mirror/destination.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "client/blocking/error_map.h"
#include "client/cli/output/text.h"
#include "common/base/error.h"
#include "common/base/mutation.h"

namespace picket::cli {
namespace {

constexpr char kRoundGuardNote[] = "user.picket.mirror.guard";
constexpr char kHolderNote[] = "user.picket.mirror.holder";
constexpr std::string_view kInterruptedPrefix = "interrupted-";

}  // namespace

std::string HolderNote(const client::Guard& guard) { return fmt::format("{} {}", guard.set_at_ns, guard.times_locked); }

bool MustKeepInterrupted(const std::string& note, std::optional<client::Guard> guard) {
  if (!guard) return true;
  --guard->times_locked;
  return note != HolderNote(*guard) && !PICKET_MUTANT(mirror_keeps_foreign);
}

client::Result<std::string> ReadMirrorNote(client::Client& client, const std::string& lock, std::string_view name) {
  const auto notes = client.Xattrs(lock, name);
  if (!notes && notes.error().kind != client::ErrorKind::kNotFound) return std::unexpected(notes.error());
  return notes && !notes->empty() ? notes->front().value : "";
}

client::Result<std::optional<client::MirrorEnd>> FindDestinationRecord(client::Client& client,
                                                                       const std::string& path) {
  const auto ends = client.ListMirrors(path);
  if (!ends && ends.error().kind == client::ErrorKind::kNotFound) return std::nullopt;
  if (!ends) return std::unexpected(ends.error());
  for (const client::MirrorEnd& end : *ends) {
    if (end.path == path && !end.is_source) return end;
  }
  return std::nullopt;
}

client::Result<> MirrorDestination::Load() {
  PICKET_ASSIGN(notes, client_.Xattrs(lock_));
  const auto note = [&notes](std::string_view name) {
    const auto found = std::ranges::find(notes, name, &client::Xattr::name);
    return found == notes.end() ? "" : found->value;
  };
  round_ = note(kRoundNote);
  guard_is_for_round_ = note(kRoundGuardNote) == path_;
  const auto guard = client_.GetGuard(path_);
  if (!guard && guard.error().kind != client::ErrorKind::kNotFound) return std::unexpected(guard.error());
  guard_ = guard.value_or(std::nullopt);
  if (guard_ && (guard_->lock != lock_ || guard_->arming)) guard_.reset();
  if (round_.empty() || MustKeepInterrupted(note(kHolderNote), guard_)) return {};
  only_rounds_wrote_ = true;
  return client_.SetXattr(lock_, {kHolderNote, HolderNote(*guard_)});
}

client::Result<> MirrorDestination::RemoveNote(std::string_view name) const {
  auto removed = client_.RemoveXattr(lock_, name);
  if (!removed && removed.error().kind == client::ErrorKind::kNotFound) return {};
  return removed;
}

client::Result<> MirrorDestination::Guard(bool force) {
  if (guard_) return {};
  PICKET_TRY(client_.SetXattr(lock_, {kRoundGuardNote, path_}));
  guard_is_for_round_ = true;
  PICKET_ASSIGN(guard, client_.SetGuard(path_, lock_, force));
  guard_ = guard;
  return {};
}

client::Result<> MirrorDestination::KeepGuard() {
  return std::exchange(guard_is_for_round_, false) ? RemoveNote(kRoundGuardNote) : client::Result<>();
}

client::Result<> MirrorDestination::ClearRoundGuard() {
  if (!guard_is_for_round_ || !round_.empty()) return {};
  if (guard_) {
    const auto cleared = client_.ClearGuard(path_);
    if (!cleared && cleared.error().kind != client::ErrorKind::kNotFound) return std::unexpected(cleared.error());
  }
  guard_.reset();
  guard_is_for_round_ = false;
  return RemoveNote(kRoundGuardNote);
}

client::Result<> MirrorDestination::Keep(std::string_view prefix, std::string_view what) const {
  const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  PICKET_ASSIGN(kept, client_.TakeSnapshot(path_, fmt::format("{}{}", prefix, now.count())));
  context_.Warn(site_ + kept.content, fmt::format("has {}; remove it when you no longer need it", what));
  return {};
}

client::Result<> MirrorDestination::KeepOverwritten() { return Keep("overwritten-", "what --overwrite replaces"); }

client::Result<> MirrorDestination::KeepInterrupted(bool limited) {
  if (only_rounds_wrote_) return {};
  PICKET_ASSIGN(snapshots, client_.Snapshots(path_));
  const auto count = std::ranges::count_if(snapshots, [this](const client::Snapshot& snapshot) {
    return snapshot.path == path_ && snapshot.name.starts_with(kInterruptedPrefix);
  });
  if (!limited || count < kMaxInterruptedSnapshots) {
    return Keep(kInterruptedPrefix, "whatever others have changed since a round was interrupted, which is now undone");
  }
  return client::PublicFailure(
      Code::kConflict,
      fmt::format("others may have changed it during {} interrupted rounds, each of which has a snapshot", count),
      fmt::format("save what you need from them, and run 'picket snapshot rm {} {}NUMBER' there", ShellQuoted(path_),
                  kInterruptedPrefix));
}

client::Result<> MirrorDestination::BeginRound(const std::string& base) {
  PICKET_TRY(guard_ ? client_.SetXattr(lock_, {kHolderNote, HolderNote(*guard_)}) : RemoveNote(kHolderNote));
  round_ = base;
  return client_.SetXattr(lock_, {kRoundNote, base});
}

client::Result<> MirrorDestination::EndRound() {
  auto ended = round_.empty() ? client::Result<>() : RemoveNote(kRoundNote);
  if (ended) round_.clear();
  return ended;
}

}  // namespace picket::cli
