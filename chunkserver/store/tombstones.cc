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

std::set<ChunkId> Tombstones::Offer(size_t limit) {
  std::set<ChunkId> out;
  const TombstoneGate gate = Gate();
  if (agreed_.size() >= store_.inventory().totals().tombstones) return out;
  for (const ListedReplica& replica : store_.Scan(&after_, kMaxLookedAt)) {
    if (out.size() == limit) {
      after_ = *out.rbegin();
      break;
    }
    if (MayBeOffered(replica.slot, gate) && !agreed_.Contains(replica.slot.chunk)) out.insert(replica.slot.chunk);
  }
  return out;
}

void Tombstones::Agreed(ChunkId chunk, uint64_t revision) {
  const ReplicaPtr replica = store_.Find(chunk);
  if (!replica || !replica->file || !agreed_.Insert(chunk)) return;
  if (IsOfEarlierSession(replica->file->slot(), Gate())) return due_.push_back(chunk);
  const bool same_answer = !waiting_.empty() && waiting_.back().epoch == state_.mark().epoch &&
                           waiting_.back().revision == revision && env_.Now() - waiting_.back().since < kSameAnswer;
  if (!same_answer) waiting_.push_back({env_.Now(), state_.mark().epoch, revision});
  waiting_.back().chunks.push_back(chunk);
}

bool Tombstones::AnyDue() const {
  if (!due_.empty() || waiting_.empty()) return !due_.empty();
  const Waiting& oldest = waiting_.front();
  return oldest.epoch.number < state_.mark().epoch.number || env_.Now() - oldest.since >= kOrdersEnd;
}

Task<Removals> Tombstones::ForgetDue() {
  std::vector<ChunkId> chunks;
  while (chunks.size() < kMaxOffered && AnyDue()) {
    if (due_.empty()) {
      Waiting& oldest = waiting_.front();
      state_.RefuseOrdersBefore(oldest.epoch, oldest.revision);
      chunks.push_back(oldest.chunks.front());
      oldest.chunks.pop_front();
      if (oldest.chunks.empty()) waiting_.pop_front();
    } else {
      chunks.push_back(due_.front());
      due_.pop_front();
    }
  }
  const auto forget = [&](size_t i) { return Forget(chunks[i]); };
  const Removals removals = co_await RemoveInBatches(&env_, chunks.size(), forget);
  for (const ChunkId chunk : chunks) agreed_.Erase(chunk);
  co_return removals;
}

Task<Status> Tombstones::Forget(ChunkId chunk) {
  const DiskQueue::Turn turn = co_await store_.TurnToRemove(chunk);
  LockedReplica locked = co_await store_.Locked(chunk);
  if (!locked.replica || !locked.replica->file) co_return Status();
  if (!MayBeOffered(locked.replica->file->slot(), Gate())) co_return Status();
  PICKET_CO_TRY(co_await store_.ForgetTombstone(locked.replica));
  PICKET_LOG(env_, kDebug, "chunk {}: its tombstone is gone (version {})", ToString(chunk),
             locked.marks.version.ToString());
  co_return Status();
}

}  // namespace picket::cs
