#include "chunkserver/store/replica_store.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/probe_chunk.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

// A failure gives the replica up, or changes nothing.
Task<> SyncInPlace(std::shared_ptr<ReplicaFile> file) {
  if (file->tail_logged()) (void)co_await file->SyncUpTo(file->length(), file->slot().lineage);
}

}  // namespace

void TraceReplica(Env* env, ServerId server, ProtocolEvent::Kind kind, const Replica& replica, uint64_t length,
                  uint64_t value) {
  if (IsProbeChunk(replica.chunk)) return;
  ProtocolEvent e{};
  e.kind = kind;
  e.server = server;
  e.chunk = replica.chunk;
  e.version = replica.file->slot().version;
  e.generation = replica.file->slot().generation;
  e.length = length;
  e.value = value;
  env->Trace(e);
}

ReplicaStore::ReplicaStore(Env& env, Options options)
    : env_(env),
      options_(std::move(options)),
      disks_{std::make_shared<Disk>(env, options_.dir, options_.cluster, options_.quarantined_for, options_.puts)},
      quarantine_(env, ages_, disks_, inventory_, options_.reserve_bytes, options_.capacity_bytes),
      replicas_(env, options_.cluster, [this](Replica* replica) { Count(replica); }) {}

Task<Status> ReplicaStore::Init(Env* env, std::string dir) {
  for (const std::string& name : {ReplicasDir(dir), PutsDir(dir), QuarantineDir(dir), AsideDir(dir)}) {
    PICKET_CO_TRY(co_await env->fs().MakeDir(name));
  }
  co_return Status();
}

// ---- lookup ----------------------------------------------------------------------------------------

Task<LockedReplica> ReplicaStore::Locked(ChunkId chunk) {
  LockedReplica locked;
  locked.marks.chunk = chunk;
  locked.replica = Find(chunk);
  if (locked.replica) {
    locked.ticket = co_await locked.replica->lock().Lock();
    if (locked.replica->unconfirmed()) (void)co_await Confirm(locked.replica);  // or else Use will fail
    locked.marks = locked.replica->marks();
  }
  co_return std::move(locked);
}

void ReplicaStore::ForgetEmpty(const ReplicaPtr& replica) {
  Count(replica.get());
  // Somebody who waits for the lock keeps the place: there is one lock for a chunk.
  if (replica->file || replica->lock().waiting() > 1) return;
  if (replica->place_) loaded_.erase(*std::exchange(replica->place_, std::nullopt));
  replicas_.Erase(replica->chunk);
}

void ReplicaStore::Touch(Replica* replica) {
  if (replica->place_) {
    loaded_.splice(loaded_.end(), loaded_, *replica->place_);
  } else {
    replica->place_ = loaded_.insert(loaded_.end(), replica);
  }
  // What moves to the end of so long a list may never come within reach of inventory().
  const bool crowded = loaded_.size() > kMaxCounted;
  if (crowded) Count(replica);
  for (size_t passed_over = 0; loaded_.size() > options_.max_loaded && passed_over < kMaxPassedOver;) {
    Replica* r = loaded_.front();
    const bool gone = !r->file || !r->file->loaded();
    if (r == replica || r->busy() || !(gone || r->file->CanUnload())) {
      if (r != replica && !gone && r->file->tail_logged()) env_.Spawn(SyncInPlace(r->file));  // to go next time
      if (crowded) Count(r);
      loaded_.splice(loaded_.end(), loaded_, loaded_.begin());
      ++passed_over;
      continue;
    }
    if (!gone) r->file->Unload();
    Count(r);
    r->place_.reset();
    loaded_.pop_front();
  }
}

Task<> ReplicaStore::CloseUnsynced(DiskPtr disk) {
  if (loaded_.size() <= OpenFileLimit(&env_.fs()) / 8) co_return;
  const auto oldest = std::ranges::find_if(loaded_, [&disk](const Replica* r) {
    return r->disk == disk && !r->busy() && r->file && r->file->loaded() && r->file->dirty() &&
           r->file->slot().state == ReplicaState::kOpen;
  });
  if (oldest == loaded_.end()) co_return;
  const ReplicaPtr replica = Find((*oldest)->chunk);
  loaded_.splice(loaded_.end(), loaded_, oldest);  // the next caller takes another
  const std::shared_ptr<ReplicaFile> file = replica->file;
  (void)co_await file->SyncUpTo(file->length(), file->slot().lineage);  // a failure gives it up, or changes nothing
  if (replica->file != file || replica->busy() || !replica->place_ || !file->CanUnload()) co_return;
  file->Unload();
  Count(replica.get());
  loaded_.erase(*std::exchange(replica->place_, std::nullopt));
}

void ReplicaStore::Count(Replica* replica) const {
  if (IsProbeChunk(replica->chunk)) return;
  const auto& file = replica->file;
  inventory_.Update(&replica->share_, file ? &file->slot() : nullptr, file ? file->length() : 0);
  if (file) file->AddTo(replica->disk->index);
}

const Inventory& ReplicaStore::inventory() const {
  auto next = loaded_.begin();
  for (size_t counted = 0; next != loaded_.end() && counted < kMaxCounted; ++counted) Count(*next++);
  if (next != loaded_.end()) loaded_.splice(loaded_.end(), loaded_, loaded_.begin(), next);
  return inventory_;
}

Task<Status> ReplicaStore::Use(ReplicaPtr replica) {
  if (!replica->place_ && loaded_.size() > options_.max_loaded) co_await CloseUnsynced(replica->disk);
  if (!replica->file) co_return Fail(Code::kNotFound, "chunk " + ToString(replica->chunk) + ": no replica here");
  if (replica->unconfirmed()) PICKET_CO_TRY(co_await Trust(replica));
  PICKET_CO_TRY(co_await replica->file->Load());
  Touch(replica.get());
  co_return Status();
}

Task<Status> ReplicaStore::ClearCorrupt(ReplicaPtr replica) {
  PICKET_CO_TRY(co_await Trust(replica));
  PICKET_CO_TRY(co_await replica->file->ClearCorrupt());
  replica->Forget();
  Count(replica.get());
  co_return Status();
}

Task<Status> ReplicaStore::Revive(ReplicaPtr replica, Marking marking) {
  PICKET_CO_TRY(co_await Trust(replica));
  PICKET_CO_TRY(co_await replica->file->Revive(marking));
  replica->MarkRaised(/*readable=*/false);
  Count(replica.get());
  co_return Status();
}

// ---- creation and deletion -------------------------------------------------------------------------

Task<Status> ReplicaStore::Create(ReplicaPtr replica, Slot slot, DiskPtr disk) {
  if (!disk) disk = disks_.front();
  if (loaded_.size() > options_.max_loaded) co_await CloseUnsynced(disk);
  PICKET_CO_TRY(co_await Trust(replica));
  slot.cluster = options_.cluster;
  slot.chunk = replica->chunk;
  const std::shared_ptr<ReplicaFile> before = replica->file;
  const DiskPtr elsewhere = before && replica->disk != disk ? replica->disk : nullptr;
  std::optional<Slot> over;
  if (before && !elsewhere) {
    PICKET_CO_TRY(co_await before->Own());
    over = before->slot();
    PICKET_CO_TRY(co_await disk->quarantine.MoveData(*over));  // what its deletion could not move away
  }
  const Slot* const replaced = over ? &*over : nullptr;
  auto made = co_await ReplicaFile::Create(&env_, disk->names, std::move(slot), replaced);
  if (!made) {
    NoteWriteFailure(&env_, disk.get(), made.error());
    co_return Fail(made.error());
  }
  if (disk->gone) co_return Fail(Code::kIoError, disk->dir + " was taken out of service meanwhile");
  Made(replica.get(), std::move(*made), disk);
  // The new marks are durable: those of the tombstone may go.
  if (elsewhere && !elsewhere->gone) co_await Supersede(elsewhere, before, Incarnation());
  co_return Status();
}

void ReplicaStore::Made(Replica* replica, std::shared_ptr<ReplicaFile> file, DiskPtr disk) {
  replica->file = std::move(file);
  replica->disk = std::move(disk);
  replica->last_serial = 0;
  replica->answered_at.reset();
  replica->known_acked = 0;
  replica->readable_from = replica->file->slot().version;
  replica->verified = true;
  Touch(replica);
}

Task<Status> ReplicaStore::Delete(ReplicaPtr replica, Retirement retirement) {
  PICKET_CO_TRY(co_await Trust(replica));
  retirement.wall_ns = ages_.Read().stamp_ns();
  auto file = replica->file;
  const PackedPtr packed = file->packed();
  const bool kept = retirement.why != Retired::kUnfinished && !packed;  // in files
  // Both quarantined files together are the whole replica.
  Status placed;
  const bool in_redo = file->tail_logged() || (file->overwritten() && file->dirty());
  if (kept && in_redo) placed = co_await file->SyncUpTo(file->length(), file->slot().lineage);
  if (!placed && IsResourceShortage(placed.error())) co_return placed;
  Slot slot = file->slot();
  if (!placed) {
    PICKET_LOG(env_, kWarning, "chunk {}: its last writes may not go to quarantine with it: {}",
               ToString(replica->chunk), placed.error().message);
    if (file->pending()) slot.state = ReplicaState::kCorrupt;  // some may have been synced
  }
  slot.deleted_ns = retirement.wall_ns;
  slot.retired = retirement.why;
  Status saved;
  if (kept) saved = co_await replica->disk->quarantine.SaveMeta(slot);
  // Without its marks it could not be restored, and the order will come again.
  if (!saved && IsResourceShortage(saved.error())) co_return saved;
  if (!saved) {
    // A replica that can't be read is deleted all the same; its data is kept.
    PICKET_LOG(env_, kWarning, "chunk {}: its marks could not be copied to quarantine: {}", ToString(replica->chunk),
               saved.error().message);
  }
  PICKET_CO_TRY(co_await replica->file->Entomb(retirement));
  Count(replica.get());
  replica->last_serial = 0;
  replica->known_acked = 0;
  if (packed) {
    replica->disk->quarantine.AddPacked(packed);
    co_return Status();
  }
  slot.length = file->length();
  if (Status moved = co_await replica->disk->quarantine.MoveData(slot); !moved) {
    PICKET_LOG(env_, kWarning, "chunk {}: deleted, but its data stays until the next start: {}",
               ToString(replica->chunk), moved.error().message);
  }
  co_return Status();
}

// ---- reports ---------------------------------------------------------------------------------------

std::vector<ListedReplica> ReplicaStore::Scan(ChunkId* after, size_t limit) const {
  std::vector<ListedReplica> out = replicas_.Scan(after, limit);
  std::erase_if(out, [](const ListedReplica& replica) {
    return IsProbeChunk(replica.slot.chunk) && !PICKET_MUTANT(probe_not_listed);
  });
  return out;
}

std::vector<ListedReplica> ReplicaStore::List(ChunkId* after, size_t limit) const {
  std::vector<ListedReplica> out = Scan(after, limit);
  std::erase_if(out, [](const ListedReplica& replica) { return replica.slot.state == ReplicaState::kTombstone; });
  return out;
}

proto::ReplicaReport ReplicaStore::Report(const Slot& slot, uint64_t length, Incarnation own) {
  proto::ReplicaReport r;
  r.set_chunk(slot.chunk.value);
  r.set_version(slot.version.value);
  r.set_generation(slot.generation.value);
  r.set_state(static_cast<proto::ReplicaState>(slot.state));
  r.set_length(length);
  r.set_digest(slot.state == ReplicaState::kSealed ? slot.digest : 0);
  r.set_instance(slot.instance.value);
  r.set_sealed_generation(slot.sealed_generation.value);
  r.set_clean(slot.raised_in == own);
  return r;
}

}  // namespace picket::cs
