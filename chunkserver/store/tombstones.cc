#include "chunkserver/store/tombstones.h"

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {

bool MayBeOffered(const Slot& t, const TombstoneGate& gate) {
  if (t.state != ReplicaState::kTombstone) return false;
  const uint64_t newest_then = t.retired_key != 0 ? t.retired_key : gate.first_newest_key;
  const bool keys_retired = gate.oldest_key > newest_then && newest_then != 0;
  return keys_retired || PICKET_MUTANT(tombstone_key);
}

bool IsOfEarlierSession(const Slot& t, const TombstoneGate& gate) {
  return t.raised_in != gate.boot || t.epoch.number < gate.epoch.number || PICKET_MUTANT(tombstone_session);
}

TombstoneGate Tombstones::Gate() {
  if (first_newest_key_ == 0) first_newest_key_ = keys_.newest_key();
  return TombstoneGate{self_.incarnation, state_.mark().epoch, keys_.oldest_key(), first_newest_key_};
}

std::set<ChunkId> Tombstones::Offer() {
  std::set<ChunkId> out;
  const TombstoneGate gate = Gate();
  if (agreed_.size() >= kMaxAgreed) return out;
  for (const ReplicaPtr& replica : store_.Tombstones(&after_, kMaxLookedAt)) {
    if (out.size() == kMaxOffered) {
      after_ = *out.rbegin();
      break;
    }
    if (!agreed_.contains(replica->chunk) && MayBeOffered(replica->file->slot(), gate)) out.insert(replica->chunk);
  }
  return out;
}

Task<Status> Tombstones::Agreed(ChunkId chunk, uint64_t revision) {
  const ReplicaPtr replica = store_.Find(chunk);
  if (!replica || !replica->file) co_return Status();
  if (IsOfEarlierSession(replica->file->slot(), Gate())) co_return co_await Forget(chunk);
  if (agreed_.emplace(chunk, Waiting{env_.Now(), state_.mark().epoch, revision}).second) order_.push_back(chunk);
  co_return Status();
}

Task<Status> Tombstones::ForgetAgreed() {
  for (size_t n = 0; n < kMaxOffered && !order_.empty(); ++n) {
    const ChunkId chunk = order_.front();
    const Waiting waiting = agreed_.at(chunk);
    if (env_.Now() - waiting.since < kOrdersEnd) break;
    order_.pop_front();
    agreed_.erase(chunk);
    state_.RefuseOrdersBefore(waiting.epoch, waiting.revision);
    PICKET_CO_TRY(co_await Forget(chunk));
  }
  co_return Status();
}

Task<Status> Tombstones::Forget(ChunkId chunk) {
  LockedReplica locked = co_await store_.Locked(chunk);
  if (!locked.replica || !locked.replica->file) co_return Status();
  if (!MayBeOffered(locked.replica->file->slot(), Gate())) co_return Status();
  PICKET_CO_TRY(co_await store_.ForgetTombstone(locked.replica));
  PICKET_LOG(env_, kDebug, "chunk {}: its tombstone is gone (version {})", ToString(chunk),
             locked.marks.version.ToString());
  co_return Status();
}

}  // namespace picket::cs
