// ReplicaStore: which disk's queue (disk_queue.h) a request waits in.
#include <utility>

#include "chunkserver/store/replica_store.h"
#include "common/base/mutation.h"
#include "common/base/probe_chunk.h"

namespace picket::cs {

Task<> LockedReplica::UnlockAndLoad(const Payload* payload) {
  ticket.Release();
  const FileSlice* const slice = payload->file();
  if (slice != nullptr && slice->size > 0 && !slice->file->IsCached(slice->offset, slice->size)) {
    co_await slice->file->Prefetch(slice->offset, slice->size);
  }
  turn.Release();
}

Task<LockedReplica> ReplicaStore::LockedInTurn(ChunkId chunk, DiskUser user, std::optional<ByteRange> read) {
  // A recovery can hold one chunk's lock for long, and those who wait for it must not keep the whole disk idle.
  constexpr Nanos kMaxWaitForLock = 500ms;
  const ReplicaPtr replica = Find(chunk);
  if (!replica || !replica->file || !replica->disk) co_return co_await Locked(chunk);
  const DiskPtr disk = replica->disk;
  DiskQueue::Turn turn;
  if (!read || !disk->queue->full() || !replica->file->IsCached(read->offset, read->size)) {
    FifoLock::Ticket too_early;
    if (PICKET_MUTANT(disk_turn_before_lock)) too_early = replica->lock().Enqueue();
    // Repair reads small records in about the order of the log, so they share seeks.
    const bool in_order =
        user.account == kRepairAccount && replica->file->packed() && replica->file->length() <= kBlockSize;
    turn = co_await disk->queue->Enter(std::move(user), DiskQueue::kPlace / (in_order ? 4 : 1));
  }
  LockedReplica locked;
  if (replica->busy()) {
    const auto held = std::make_shared<DiskQueue::Turn>(std::move(turn));
    const ScopedTimer gives_way(env_, kMaxWaitForLock, [held] { held->Release(); });
    locked = co_await Locked(chunk);
    locked.turn = std::move(*held);
  } else {
    locked = co_await Locked(chunk);
    locked.turn = std::move(turn);
  }
  co_return std::move(locked);
}

Task<Result<DiskPtr>> ReplicaStore::RoomInTurn(uint64_t bytes, DiskUser user, uint32_t width, DiskQueue::Turn* turn) {
  while (true) {
    auto disk = co_await RoomFor(bytes);
    if (!disk || (*disk)->gone) co_return disk;
    *turn = co_await (*disk)->queue->Enter(user, width);
    if (!turn->waited()) co_return disk;
    PICKET_CO_TRY(co_await RoomFor(bytes));  // those ahead may have taken the space
    if (!(*disk)->gone && (*disk)->space.free_bytes >= options_.reserve_bytes + bytes) co_return disk;
    turn->Release();
  }
}

Task<DiskQueue::Turn> ReplicaStore::TurnToRemove(ChunkId chunk, ProgressReport progress) {
  const ReplicaPtr replica = Find(chunk);
  if (!replica || !replica->file || !replica->disk) co_return DiskQueue::Turn();
  // A replica with files has two syncs of its own, and shares four.
  uint32_t width = replica->marks().state == ReplicaState::kTombstone ? kUnlinkWidth : DiskQueue::kPlace / 2;
  if (replica->file->packed()) width = kHeadChangeWidth;
  co_return co_await replica->disk->queue->Enter({kDeletionAccount, std::move(progress)}, width);
}

Task<DiskQueue::Turn> ReplicaStore::TurnToPurge(std::string name) {
  const auto disk = co_await quarantine_.DiskOf(name);
  if (!disk) co_return DiskQueue::Turn();
  const uint32_t width = (*disk)->quarantine.PackedOf(name) ? kHeadChangeWidth : kUnlinkWidth;
  co_return co_await (*disk)->queue->Enter({kDeletionAccount}, width);
}

void ReplicaStore::SetLimits(FairLimits limits) {
  limits_ = std::move(limits);
  for (const DiskPtr& disk : disks_) disk->queue->SetLimits(limits_);
}

std::vector<UserUsage> ReplicaStore::Usage() const {
  std::vector<UserUsage> all;
  for (const DiskPtr& disk : disks_) {
    for (UserUsage& row : disk->queue->Usage()) all.push_back(std::move(row));
  }
  std::erase_if(all, [](const UserUsage& row) { return row.user == kProbeAccount; });
  return all;
}

}  // namespace picket::cs
