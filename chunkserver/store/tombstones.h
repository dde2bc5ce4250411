// Tombstones are collected when nothing of the deleted replica's time can come late any more (F21):
//
// 1. here: the keys of that time are retired;
// 2. at the master: the chunk has no record, so that nobody will order anything for it again;
// 3. here: the fence refuses every order of that time, because a newer epoch is marked, or this is another boot. While
//    neither is so, the server refuses what left before the revision at which the master agreed, from
//    kOrdersEnd after it on: later than any order is under way, so that nothing else is refused.
// Until all hold, the marks stay and refuse late creations.
// Runs on the chunkserver's executor.
#pragma once

#include <deque>
#include <set>

#include "chunkserver/disk/server_state.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/chunk_ids.h"
#include "chunkserver/store/removal_batches.h"
#include "chunkserver/store/replica_store.h"

namespace picket::cs {

// A tombstone's slot, this boot, the mark, and the keys: the lowest that is honoured, and the newest that was
// when this boot first knew any (for tombstones that do not say theirs). Pure.
struct TombstoneGate {
  Incarnation boot;
  Epoch epoch;
  uint64_t oldest_key = 0;
  uint64_t first_newest_key = 0;
};
// The keys are retired: the master may be asked.
bool MayBeOffered(const Slot& tombstone, const TombstoneGate& gate);
// Whoever could order for it is refused.
bool IsOfEarlierSession(const Slot& tombstone, const TombstoneGate& gate);

class Tombstones {
 public:
  Tombstones(Env& env, const Self& self, ServerState& state, ReplicaStore& store, TokenVerifier& keys)
      : env_(env), self_(self), state_(state), store_(store), keys_(keys) {}

  // Those that may go as far as this server knows; a part of all in turn.
  std::set<ChunkId> Offer(size_t limit = kMaxOffered);
  // The master agreed, at that revision. It is due now, or when its session is over. Does no I/O.
  void Agreed(ChunkId chunk, uint64_t revision);
  bool AnyDue() const;
  // Removes up to kMaxOffered that are due. Those that fail are offered again.
  Task<Removals> ForgetDue();

  static constexpr Nanos kOrdersEnd = 1h;
  static constexpr size_t kMaxOffered = 2000;  // in one heartbeat
  static constexpr size_t kMaxLookedAt = 10'000;

 private:
  // Those of one heartbeat.
  struct Waiting {
    Mono since;
    Epoch epoch;
    uint64_t revision = 0;
    std::deque<ChunkId> chunks = {};  // never empty
  };
  static constexpr Nanos kSameAnswer = 100ms;
  TombstoneGate Gate();
  Task<Status> Forget(ChunkId chunk);

  Env& env_;
  const Self& self_;
  ServerState& state_;
  ReplicaStore& store_;
  TokenVerifier& keys_;
  ChunkId after_;
  ChunkIds agreed_;              // bounded by the tombstones in the store
  std::deque<ChunkId> due_;      // those of earlier sessions
  std::deque<Waiting> waiting_;  // the others, the oldest first
  uint64_t first_newest_key_ = 0;
};

}  // namespace picket::cs
