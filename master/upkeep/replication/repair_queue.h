// The sealed chunks that need another replica, in the order in which they get one. Pure: what is waited for and
// why, one entry per chunk (design §5, GFS §4.3).
//
// 1. A chunk that blocks a client comes first, then by how many more losses it survives, then live files before trash,
//    then the one that has waited longest.
// 2. An entry is ready, waits for a time (after a failure, or because nothing fits it), or is being copied.
// 3. Bounded: when it is full, a blocked entry makes room, or else the least urgent ready one does for a more urgent
//    one; what is turned away is found again by the next pass.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

// Most urgent first.
enum class RepairPriority {
  kLastCopy,  // one counted replica is left, or k fragments
  kBelowMin,  // fewer than a write needs
  kBelowGoal,
  kSpread,       // enough, all of them in one rack
  kSpreadHosts,  // enough, on fewer hosts than they could be
  kBalance,      // nothing lacks: its server has more than others
};
inline constexpr size_t kRepairPriorities = 5;  // of what waits here: the balancer asks for itself
std::string_view RepairPriorityName(RepairPriority priority);

struct RepairUrgency {
  bool blocks_client = false;
  RepairPriority priority = RepairPriority::kBelowGoal;
  bool trash = false;
  size_t survivable_losses = 0;
};

class RepairQueue {
 public:
  explicit RepairQueue(size_t capacity = kMaxEntries) : capacity_(capacity) {}

  // Adds the chunk, ready, or makes its entry as urgent as this. A client stays blocked until it is removed.
  void Put(ChunkId chunk, RepairUrgency urgency, Mono now);
  // The entry is not ready before `when`: nothing fits it, for that reason.
  void Block(ChunkId chunk, std::string reason, Mono when);
  // A copy of it begins: neither ready nor blocked.
  void Started(ChunkId chunk);
  // Its copy failed, or was given up: ready at `when`. `avoid`: the server that failed, 0: none.
  void Retry(ChunkId chunk, Mono when, ServerId avoid);
  void Remove(ChunkId chunk);

  // Makes at most `limit` blocked entries, and as many others, ready whose time has come.
  void Wake(Mono now, size_t limit);
  // At most `limit` blocked entries are tried again at once.
  void WakeBlocked(Mono now, size_t limit);
  // The most urgent ready ones, at most `limit`.
  std::vector<ChunkId> Ready(size_t limit) const;
  // The next `limit` ready ones behind the first `limit`. It goes on where it stopped last, and begins again at the
  // end.
  std::vector<ChunkId> ReadyBehindHead(size_t limit);
  // How many ready ones come before the chunk, counted up to `limit`; nothing: it is not ready.
  std::optional<size_t> Before(ChunkId chunk, size_t limit) const;
  bool Contains(ChunkId chunk) const { return entries_.contains(chunk); }
  // Of an entry: how often its copies failed in a row, and whom to avoid. REQUIRES: Contains.
  uint32_t failures(ChunkId chunk) const { return entries_.at(chunk).failures; }
  ServerId avoid(ChunkId chunk) const { return entries_.at(chunk).avoid; }
  RepairUrgency urgency(ChunkId chunk) const { return entries_.at(chunk).urgency; }

  // True once after chunks were turned away, as soon as half of the queue is free for them.
  bool TakeOverflow();

  size_t size() const { return entries_.size(); }
  // Entries of a priority that wait for their turn: neither blocked nor being copied.
  size_t waiting(RepairPriority priority) const { return waiting_[static_cast<size_t>(priority)]; }
  size_t blocked_count() const { return blocked_.size(); }
  // The blocked ones in the order of ids, with the reason, at most `limit`.
  std::vector<std::pair<ChunkId, std::string>> Blocked(size_t limit) const;

  static constexpr size_t kMaxEntries = 200'000;

 private:
  enum class State { kReady, kLater, kCopied };
  struct Entry {
    RepairUrgency urgency;
    Mono since;
    State state = State::kReady;
    Mono when;  // of kLater
    uint32_t failures = 0;
    ServerId avoid;
    std::string reason;  // why it is blocked; empty: it is not
  };
  using Rank = std::tuple<bool, RepairPriority, size_t, bool, Mono, ChunkId>;

  static Rank RankOf(ChunkId chunk, const Entry& entry);
  // Takes the entry out of, or puts it into, the orders and counts that its fields say.
  void Unlink(ChunkId chunk, const Entry& entry);
  void Link(ChunkId chunk, const Entry& entry);

  const size_t capacity_;
  bool overflowed_ = false;
  std::map<ChunkId, Entry> entries_;
  std::set<Rank> ready_;
  std::optional<Rank> looked_until_;  // by ReadyBehindHead
  std::set<std::pair<Mono, ChunkId>> later_;
  std::set<std::pair<Mono, ChunkId>> blocked_later_;  // apart, so that they delay no retry
  std::set<ChunkId> blocked_;
  size_t waiting_[kRepairPriorities] = {};
};

}  // namespace picket
