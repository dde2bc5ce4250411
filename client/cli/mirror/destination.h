// A mirror's destination while its lock is held: its guard, and the notes in the lock file's extended attributes.
//
// 1. The destination is guarded from before a round's first change until its snapshot exists. A guard that is only for
//    the round is noted before it is set.
// 2. An unfinished round is noted together with the guard and the number of the lock's grants. If the next holder finds
//    the same guard and one more grant, nobody else can have changed anything. Otherwise the state is kept in a
//    snapshot before it is replaced (I770).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/cli/shell/context.h"

namespace picket::cli {

// The base of a round that has not ended, and the identity of the snapshots of the last one that ended.
inline constexpr char kRoundNote[] = "user.picket.mirror";
inline constexpr char kBaseNote[] = "user.picket.mirror.base";
inline constexpr std::string_view kMirrorSnapshotPrefix = "mirror-";

// Empty if the lock, or that attribute of it, is not there.
client::Result<std::string> ReadMirrorNote(client::Client& client, const std::string& lock, std::string_view name);
// The master's record of the mirror to this directory.
client::Result<std::optional<client::MirrorEnd>> FindDestinationRecord(client::Client& client, const std::string& path);

// What a holder of the lock notes, and whether others can have written between it and the present holder. Pure.
std::string HolderNote(const client::Guard& guard);
bool MustKeepInterrupted(const std::string& note, std::optional<client::Guard> guard);

class MirrorDestination {
 public:
  static constexpr int kMaxInterruptedSnapshots = 16;

  // `client` is under the lock. `site` is put before the paths in warnings.
  MirrorDestination(Context& context, client::Client& client, std::string path, std::string lock, std::string site)
      : context_(context), client_(client), path_(std::move(path)), lock_(std::move(lock)), site_(std::move(site)) {}

  // First of all.
  client::Result<> Load();
  // The value of kRoundNote.
  const std::string& unfinished_round() const { return round_; }
  bool guarded() const { return guard_.has_value(); }

  // The guard ends with the round, unless KeepGuard follows. `force` fences other writers.
  client::Result<> Guard(bool force);
  client::Result<> KeepGuard();
  // Does nothing while a round is unfinished.
  client::Result<> ClearRoundGuard();

  // Each takes a snapshot that no round removes, and warns. The second does nothing if only rounds can have written.
  client::Result<> KeepOverwritten();
  client::Result<> KeepInterrupted(bool limited);

  client::Result<> BeginRound(const std::string& base);
  client::Result<> EndRound();

 private:
  client::Result<> RemoveNote(std::string_view name) const;
  client::Result<> Keep(std::string_view prefix, std::string_view what) const;

  Context& context_;
  client::Client& client_;
  const std::string path_;
  const std::string lock_;
  const std::string site_;
  std::string round_;
  std::optional<client::Guard> guard_;  // armed, and with this lock
  bool guard_is_for_round_ = false;
  bool only_rounds_wrote_ = false;
};

}  // namespace picket::cli
