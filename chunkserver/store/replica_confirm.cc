// ReplicaStore: replicas that a start took from an index, until their own slots have been read (I210).
//
// The indexes are kept exact, so reports may use them. But a slot can rot and an operator can replace a file, so
// nothing is served or changed on an index's word.
#include <utility>

#include "chunkserver/store/replica_store.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {

Task<Status> ReplicaStore::UseIndex(ReadingPtr reading) {
  const DiskPtr disk = reading->disk;
  std::vector<Found>& all = reading->found;
  size_t last = 0;
  const ReplicaIndex::User use = [&](const Slot& slot, uint32_t position) {
    // Entries mostly follow each other in the order of their chunks.
    if (++last >= all.size() || all[last].chunk != slot.chunk) {
      last = static_cast<size_t>(std::ranges::lower_bound(all, slot.chunk, {}, &Found::chunk) - all.begin());
    }
    if (last == all.size() || all[last].chunk != slot.chunk) return false;
    Found& found = all[last];
    if (!found.data || !found.meta || found.redo || found.resting || slot.state != ReplicaState::kSealed) return false;
    found.resting = ReplicaDirectory::Indexed(slot, position);
    return true;
  };
  co_return co_await disk->index->Load(use);
}

Task<Status> ReplicaStore::Confirm(ReplicaPtr replica) {
  if (!replica->unconfirmed() || PICKET_MUTANT(index_confirmed)) co_return Status();
  const std::shared_ptr<ReplicaFile> file = replica->file;
  const DiskPtr disk = replica->disk;
  if (const PackedPtr packed = file->packed()) {
    PICKET_CO_TRY(co_await disk->puts->Confirm(packed));
    file->Confirmed();
    if (packed->record().has_marks() && disk->puts->SlotOf(*packed) == file->slot()) co_return Status();
    replica->file = packed->record().has_marks() ? FileOf(disk, packed) : nullptr;
    disk->quarantine.AddPacked(packed);
    if (replica->file) replica->Forget();
  } else {
    auto head =
        co_await ReadHead(&env_.fs(), disk->replicas + "/" + ReplicaFile::MetaName(replica->chunk), 2 * kSlotSize);
    if (!head && head.error().code != Code::kNotFound) co_return Fail(head.error());
    const Buffer slots = head.value_or(Buffer());
    std::string damage;
    const auto own = NewestSlot(slots.view(), &damage);
    if (own && *own == file->slot() && damage.empty()) {
      file->Confirmed();
      co_return Status();
    }
    PICKET_CO_TRY(co_await file->Unindex());
    auto reading = std::make_shared<Reading>(Reading{.disk = disk, .state = state_, .serving = true});
    Found found{.chunk = replica->chunk, .data = true, .meta = true};
    found.redo = co_await env_.fs().Exists(disk->replicas + "/" + ReplicaFile::RedoName(replica->chunk));
    auto slot = co_await JudgeFiles(reading, found.Names(), slots);
    // Not before now: a full report that finds no file leaves the replica out, instead of waiting for its lock.
    replica->file.reset();
    if (slot) co_await Place(reading, std::move(found), *std::move(slot));
    // The index lists only seals that were whole, and the master ignores a report that a replica is open again.
    const bool unsealed = replica->marks().state == ReplicaState::kOpen &&
                          replica->marks().version == file->slot().version &&
                          replica->marks().instance == file->slot().instance;
    if (unsealed && !PICKET_MUTANT(lost_seal_is_damage)) co_await replica->file->MarkCorrupt("it has lost its seal");
  }
  Count(replica.get());
  const Marks before = file->marks();
  const Marks now = replica->marks();
  if (now.state == before.state && now.version == before.version && now.instance == before.instance) co_return Status();
  PICKET_LOG(env_, kError, "chunk {}: the index of {} says {} at version {}, but the replica is {} at version {}",
             ToString(replica->chunk), disk->dir, StateName(before.state), before.version.ToString(),
             StateName(now.state), now.version.ToString());
  if (on_corrected_) on_corrected_(*replica);
  co_return Status();
}

Task<Status> ReplicaStore::Trust(ReplicaPtr replica) {
  const std::shared_ptr<ReplicaFile> judged = replica->file;
  PICKET_CO_TRY(co_await Confirm(replica));
  if (replica->file == judged) co_return Status();
  co_return Fail(Error(Code::kUnavailable, "chunk " + ToString(replica->chunk) + ": its slot differs from the index")
                     .WithNextStep("send the request again"));
}

Task<> ReplicaStore::CheckIndexes(const bool* stopped) {
  for (const DiskPtr& disk : std::vector(disks_)) co_await IndexFound(disk);
  for (int attempt = 1; !*stopped; ++attempt) {
    bool failed = false;
    size_t read = 0;
    ChunkId after;
    do {
      for (const ListedReplica& listed : Scan(&after, kConfirmedAtOnce)) {
        if (!listed.unconfirmed || *stopped) continue;
        {
          const LockedReplica locked = co_await LockedInTurn(listed.slot.chunk, {kScrubAccount});
          if (!locked.replica) continue;
          const Status confirmed = co_await Confirm(locked.replica);
          if (!confirmed && attempt >= kConfirmAttempts && !IsResourceShortage(confirmed.error())) {
            GiveUpUnreadable(*locked.replica, confirmed.error());
          }
          failed = failed || locked.replica->unconfirmed();
        }
        if (++read % kConfirmedAtOnce == 0) co_await env_.Sleep(kConfirmPause);
      }
      if (after) co_await env_.Sleep(Nanos(0));
    } while (after && !*stopped);
    if (!failed) co_return;
    co_await env_.Sleep(kConfirmAgain);
  }
}

void ReplicaStore::GiveUpUnreadable(const Replica& replica, const Error& cause) {
  if (replica.marks().state == ReplicaState::kTombstone) {
    // A tombstone only refuses, so the index's copy will do. Compaction writes it elsewhere.
    replica.disk->puts->GiveUp(replica.file->packed().get());
    replica.file->Confirmed();
    return;
  }
  [[maybe_unused]] const Status logged = replica.file->GiveUp("reading its slot", cause);
  if (on_corrected_) on_corrected_(replica);
}

// A slot that a start has read may be only in the page cache. One sync of the file system settles all of them.
Task<> ReplicaStore::IndexFound(DiskPtr disk) {
  size_t added = 0;
  ChunkId after;
  do {
    std::vector<std::pair<ReplicaPtr, const ReplicaFile*>> found;
    do {
      for (const ListedReplica& listed : Scan(&after, kPlacedAtOnce)) {
        const ReplicaPtr replica =
            listed.may_lack_index && listed.disk == disk.get() ? Find(listed.slot.chunk) : nullptr;
        if (replica && replica->file->Indexable()) found.emplace_back(replica, replica->file.get());
      }
      if (after) co_await env_.Sleep(Nanos(0));
    } while (after && found.size() < kPlacedAtOnce);
    if (found.empty() || added + found.size() < kWorthIndexing) break;
    auto volume = co_await OpenVolume(&env_.fs(), disk->dir);
    if (!volume) break;
    Status synced;
    if (!PICKET_MUTANT(index_settled)) synced = co_await (*volume)->Sync();
    if (!synced) break;
    for (const auto& [replica, file] : found) {
      if (replica->file.get() == file && replica->disk == disk && !replica->busy())
        replica->file->AddTo(disk->index, true);
    }
    added += found.size();
  } while (after);
  if (added > 0) PICKET_LOG(env_, kInfo, "{}: {} replicas are added to its index", disk->dir, added);
}

}  // namespace picket::cs
