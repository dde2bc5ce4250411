// ReplicaStore: its data directories: what a start finds in them, and how they come and go.
#include "chunkserver/store/first_slot.h"
#include "chunkserver/store/replica_store.h"
#include "chunkserver/store/room.h"
#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

// False also when that cannot be found out.
Task<bool> IsEmptyFile(Fs* fs, std::string path) {
  auto head = co_await ReadHead(fs, path, 1);
  co_return head && head->empty();
}

}  // namespace

// ---- reading a directory ---------------------------------------------------------------------------

Task<Status> ReplicaStore::Open(ServerState* state) {
  auto reading = std::make_shared<Reading>();
  reading->disk = disks_.front();
  reading->state = state;
  reading->serving = false;
  state_ = state;
  co_return co_await ReadDisk(reading);
}

Task<Status> ReplicaStore::ReadNames(ReadingPtr reading) {
  const std::string& dir = reading->disk->replicas;
  // Names that an earlier process made and did not live to sync: what is served must not vanish.
  if (!PICKET_MUTANT(sync_start_dir)) PICKET_CO_TRY(co_await env_.fs().SyncDir(dir));
  auto names = co_await env_.fs().List(dir);
  if (!names) co_return Fail(names.error());
  std::vector<Found>& found = reading->found;  // the names are sorted
  found.reserve(names->size() / 2);
  StepPacer pacer(env_, kPlacedAtOnce);
  for (std::string& listed : *names) {
    if (pacer.Spend()) co_await pacer.Yield();
    const std::string name = std::move(listed);  // so that they are not all freed in one step
    if (name == "probe" || name.starts_with(ReplicaFile::kProbePrefix)) {  // of an interrupted test write
      (void)co_await env_.fs().Unlink(dir + "/" + name);
      continue;
    }
    ChunkId chunk;
    const bool meta = name.ends_with(".meta");
    const bool data = name.ends_with(".data");
    const bool redo = name.ends_with(".redo");
    const std::string_view stem = std::string_view(name).substr(0, name.size() - std::min<size_t>(name.size(), 5));
    const bool lower_case = std::ranges::none_of(stem, [](char c) { return c >= 'A' && c <= 'F'; });
    if ((!meta && !data && !redo) || stem.size() != 16 || !FromHex(stem, &chunk.value) || !lower_case) {
      co_await SetAside(reading->disk, name, "not a replica's name", reading->state->incarnation());
      continue;
    }
    if (found.empty() || found.back().chunk != chunk) found.push_back({.chunk = chunk});
    Found& f = found.back();
    (meta ? f.meta : data ? f.data : f.redo) = true;
  }
  co_return Status();
}

Task<Status> ReplicaStore::ReadDisk(ReadingPtr reading) {
  PICKET_CO_TRY(co_await ReadNames(reading));
  PICKET_CO_TRY(co_await Replay(reading));
  PICKET_CO_TRY(co_await UseIndex(reading));
  std::vector<Task<bool>> workers;
  const size_t count = std::min({kScanWorkers, options_.max_loaded, reading->found.size()});
  for (size_t i = 0; i < count; ++i) workers.push_back(Worker(this, reading));
  (void)co_await WhenAll(&env_, std::move(workers));
  PICKET_CO_TRY(reading->shortage);
  reading->disk->puts->Resume();
  co_return Status();
}

Task<bool> ReplicaStore::Worker(ReplicaStore* self, ReadingPtr reading) {
  constexpr uint64_t kCostOfLoading = 32;  // compared with a replica that stays at rest
  StepPacer pacer(self->env_, kPlacedAtOnce);
  while (reading->next < reading->found.size() && reading->shortage) {
    Found found = std::move(reading->found[reading->next++]);
    if (found.resting && !reading->serving && !self->replicas_.Contains(found.chunk)) {
      // Nothing to read or to compare, as for nearly all replicas of a large server.
      const ListedReplica replica = self->replicas_.AddResting(*std::move(found.resting), reading->disk);
      reading->state->SeeRevision(replica.slot.epoch, replica.slot.revision);
      Inventory::Share share;
      self->inventory_.Update(&share, &replica.slot, replica.length);
      if (pacer.Spend()) co_await pacer.Yield();
      continue;
    }
    if (found.resting) found.file = self->replicas_.FileOf(*std::exchange(found.resting, std::nullopt), *reading->disk);
    co_await self->LoadOne(reading, std::move(found));
    if (pacer.Spend(kCostOfLoading)) co_await pacer.Yield();
  }
  co_return true;
}

Task<> ReplicaStore::LoadOne(ReadingPtr reading, Found found) {
  const DiskPtr disk = reading->disk;
  const std::string meta_name = ReplicaFile::MetaName(found.chunk);
  Fs& fs = env_.fs();

  Buffer slots;
  if (!found.file && found.meta) {
    auto head = co_await ReadHead(&fs, disk->replicas + "/" + meta_name, 2 * kSlotSize);
    while (!head && reading->serving) {
      const bool again = co_await WaitOutShortage(head.error());
      if (!again) break;
      head = co_await ReadHead(&fs, disk->replicas + "/" + meta_name, 2 * kSlotSize);
    }
    if (!head && IsResourceShortage(head.error())) {
      reading->shortage = Fail(head.error());
      co_return;
    }
    if (!head) {
      PICKET_LOG(env_, kError, "{}/{} cannot be read ({}): its replica is not served; check the disk", disk->replicas,
                 meta_name, head.error().message);
      co_return;
    }
    slots = *head;
  }
  std::optional<Slot> slot;
  if (found.file) {
    slot = found.file->slot();
  } else {
    slot = co_await JudgeFiles(reading, found.Names(), slots);
  }
  if (!slot) co_return;
  reading->state->SeeRevision(slot->epoch, slot->revision);

  const bool contended = reading->serving || replicas_.Contains(found.chunk);
  const ReplicaPtr replica = FindOrAdd(found.chunk);
  FifoLock::Ticket ticket;
  if (contended) {
    ticket = replica->lock().Enqueue();
    co_await ticket.Wait();
  }
  co_await Place(reading, std::move(found), std::move(*slot));
  // CheckIndexes has passed.
  if (reading->serving) (void)co_await Confirm(replica);
  Count(replica.get());
  if (reading->serving && replica->file && replica->disk == disk) reading->came.push_back(replica->chunk);
}

Task<std::optional<Slot>> ReplicaStore::JudgeFiles(ReadingPtr reading, Found found, Buffer head) {
  const Incarnation boot = reading->state->incarnation();
  const DiskPtr disk = reading->disk;
  const std::string data_name = ReplicaFile::DataName(found.chunk);
  const std::string meta_name = ReplicaFile::MetaName(found.chunk);
  Fs& fs = env_.fs();

  std::string why;
  std::string damage;
  std::optional<Slot> slot;
  if (found.meta) {
    auto newest = NewestSlot(head.view(), &damage);
    if (!newest) {
      // With a data file, it may be a creation that was interrupted, and is looked at as one.
      if (!found.data || !FirstSlotIsTorn(newest.error(), head.view())) why = newest.error().message;
    } else if (*newest) {
      slot = std::move(**newest);
      // The slot that was cut off may have had higher marks.
      if (head.size() < 2 * kSlotSize && slot->state != ReplicaState::kTombstone) slot->state = ReplicaState::kCorrupt;
      if (slot->cluster != options_.cluster)
        why = "it belongs to cluster " + slot->cluster;
      else if (slot->chunk != found.chunk)
        why = "it is the replica of chunk " + ToString(slot->chunk);
    }
  }
  if (why.empty() && !slot) {
    bool empty = !found.redo;
    if (empty && found.data) empty = co_await IsEmptyFile(&fs, disk->replicas + "/" + data_name);
    if (empty) {
      // Nobody was told of it, and there are no bytes.
      if (found.data) {
        PICKET_LOG(env_, kInfo, "chunk {}: its creation was interrupted, and is undone", ToString(found.chunk));
      } else {
        PICKET_LOG(env_, kWarning, "{}/{} is empty, and is removed: an interrupted creation, or a lost tombstone",
                   disk->replicas, meta_name);
      }
      if (found.data) (void)co_await fs.Unlink(disk->replicas + "/" + data_name);
      if (found.meta) (void)co_await fs.Unlink(disk->replicas + "/" + meta_name);
      co_return std::nullopt;
    }
    why = "bytes without a valid meta file";
  }
  if (!why.empty()) {
    if (found.data) co_await SetAside(disk, data_name, why, boot);
    if (found.meta) co_await SetAside(disk, meta_name, why, boot);
    if (found.redo) co_await SetAside(disk, ReplicaFile::RedoName(found.chunk), why, boot);
    co_return std::nullopt;
  }
  if (!damage.empty()) {
    PICKET_LOG(env_, kWarning, "{}/{}: {}; the replica's state is {}", disk->replicas, meta_name, damage,
               StateName(slot->state));
  }
  co_return slot;
}

Task<> ReplicaStore::Place(ReadingPtr reading, Found found, Slot slot) {
  const Incarnation boot = reading->state->incarnation();
  const DiskPtr disk = reading->disk;
  ReplicaPtr replica = FindOrAdd(found.chunk);
  if (replica->file) {
    const Slot& other = replica->file->slot();
    const bool served = reading->serving && other.state != ReplicaState::kTombstone;
    const bool newer = slot.instance > other.instance || (slot.instance == other.instance && replica->disk->gone);
    if ((served || !newer) && !PICKET_MUTANT(disk_newest)) {
      env_.Reached("disk_brings_older");
      if (!found.file) found.file = std::make_shared<ReplicaFile>(env_, disk->names, slot);
      co_return co_await Supersede(disk, found.file, boot);
    }
    if (!replica->disk->gone) co_await Supersede(replica->disk, replica->file, boot);
  }
  // It was away, in this very boot perhaps: what it may have missed, nobody knows here.
  if (reading->serving && slot.state != ReplicaState::kSealed && !PICKET_MUTANT(disk_vouch)) {
    slot.raised_in = Incarnation();
  }
  replica->file = found.file ? found.file : std::make_shared<ReplicaFile>(env_, disk->names, slot);
  replica->disk = disk;
  replica->known_acked = 0;
  replica->Forget();
  if (found.file) co_return;
  const bool unfinished = slot.state == ReplicaState::kOpen || slot.state == ReplicaState::kCreating ||
                          slot.state == ReplicaState::kRecovering ||
                          (slot.state == ReplicaState::kSealed && slot.durable_length < slot.length);
  if (found.redo && !unfinished) {
    if (Status dropped = co_await replica->file->DropRedo(); !dropped) {
      PICKET_LOG(env_, kWarning, "chunk {}: its redo file stays until the next start: {}", ToString(found.chunk),
                 dropped.error().message);
    }
  }
  if (slot.state == ReplicaState::kTombstone) {
    if (found.data) (void)co_await disk->quarantine.MoveData(slot);
    co_return;
  }
  if (!found.data && slot.state != ReplicaState::kCorrupt) {
    co_await replica->file->MarkCorrupt("its data file is missing");
    co_return;
  }
  if (!unfinished) co_return;
  if (Status recovered = co_await Recover(replica, reading->serving); !recovered) {
    reading->shortage = std::move(recovered);
    co_return;
  }
  const bool kept_power = slot.raised_in >= reading->state->powered_since();
  if (!replica->file->lost_unsynced() || !kept_power || PICKET_MUTANT(lost_unsynced)) co_return;
  PICKET_LOG(env_, kError,
             "chunk {}: writes that were acknowledged without a sync are missing or corrupt, although the machine has "
             "not restarted; this start counts as one after a power loss; check the disk under {}",
             ToString(found.chunk), disk->dir);
  if (Status noted = co_await reading->state->ForgetPower(); !noted) {
    co_await replica->file->MarkCorrupt("it has lost acknowledged writes");
  }
}

Task<Status> ReplicaStore::Recover(ReplicaPtr replica, bool wait) {
  Status recovered = co_await replica->file->Recover();
  while (!recovered && wait) {
    const bool again = co_await WaitOutShortage(recovered.error());
    if (!again) break;
    replica->file = std::make_shared<ReplicaFile>(env_, replica->disk->names, replica->file->slot());
    recovered = co_await replica->file->Recover();
  }
  if (!recovered && IsResourceShortage(recovered.error())) co_return recovered;
  if (recovered) {
    if (replica->file->loaded()) Touch(replica.get());
  } else if (recovered.error().code == Code::kCorrupt) {
    co_await replica->file->MarkCorrupt(recovered.error().message);
  } else {
    // That says nothing against its bytes: a start with room, or with the right permissions, finds them.
    (void)replica->file->GiveUp("recovery", recovered.error());
  }
  co_return Status();
}

Task<bool> ReplicaStore::WaitOutShortage(Error error) {
  if (!IsResourceShortage(error)) co_return false;
  PICKET_LOG(env_, kWarning, "{}; trying again", error.ToString());
  co_await env_.Sleep(2s);
  co_return true;
}

Task<> ReplicaStore::SetAside(DiskPtr disk, std::string name, std::string why, Incarnation boot) {
  const std::string to = AsideDir(disk->dir) + "/" + name + "." + std::to_string(boot.value);
  Status moved = co_await env_.fs().Rename(disk->replicas + "/" + name, to);
  if (moved) {
    PICKET_LOG(env_, kWarning, "{}/{} is not a replica of this server ({}): moved to {}", disk->replicas, name, why, to);
  } else if (moved.error().code != Code::kNotFound) {
    PICKET_LOG(env_, kError, "{}/{} is not a replica of this server ({}) and cannot be moved to {}: {}", disk->replicas,
               name, why, to, moved.error().message);
  }
}

Task<> ReplicaStore::Supersede(DiskPtr disk, std::shared_ptr<ReplicaFile> file, Incarnation boot) {
  if (file->packed()) co_return co_await Displace(disk, file->packed());
  const Slot slot = file->slot();
  const std::string meta = ReplicaFile::MetaName(slot.chunk);
  // Else the next start would find it there, and perhaps not the newer one.
  Status gone = co_await disk->puts->MayForget();
  if (Status unlisted = co_await file->Unindex(); !unlisted) {
    PICKET_LOG(env_, kWarning, "chunk {}: an old replica stays in {} until the next start: {}", ToString(slot.chunk),
               disk->replicas, unlisted.error().message);
    co_return;
  }
  if (slot.state != ReplicaState::kTombstone) {
    const std::string why = "another disk of this server has a newer one";
    for (const std::string& name : {ReplicaFile::DataName(slot.chunk), meta, ReplicaFile::RedoName(slot.chunk)}) {
      co_await SetAside(disk, name, why, boot);
    }
    co_return;
  }
  if (gone) gone = co_await disk->quarantine.MoveData(slot);
  if (gone) gone = co_await env_.fs().Unlink(disk->replicas + "/" + meta);
  if (gone) gone = co_await env_.fs().SyncDir(disk->replicas);
  if (!gone) {
    PICKET_LOG(env_, kWarning, "chunk {}: an old tombstone stays in {} until the next start: {}", ToString(slot.chunk),
               disk->replicas, gone.error().message);
  }
}

// ---- disks that come and go ------------------------------------------------------------------------

Task<Result<std::vector<ChunkId>>> ReplicaStore::AddDisk(std::string dir, ServerState* state, bool serving) {
  if (const auto closed = closed_logs_[dir].lock()) co_await closed->Idle();
  closed_logs_.erase(dir);
  PICKET_CO_TRY(co_await Init(&env_, dir));
  PICKET_CO_TRY(co_await env_.fs().SyncDir(dir));
  auto reading = std::make_shared<Reading>();
  reading->disk = std::make_shared<Disk>(env_, dir, options_.cluster, options_.quarantined_for, options_.puts);
  reading->state = state;
  reading->serving = serving;
  PICKET_CO_TRY(co_await ReadDisk(reading));
  reading->disk->queue->SetLimits(limits_);
  disks_.push_back(reading->disk);
  co_return std::move(reading->came);
}

void ReplicaStore::Leave(const DiskPtr& disk) {
  disk->gone = true;
  disk->queue->Close();
  disk->puts->Close();
  disk->index->Close();
  closed_logs_[disk->dir] = disk->puts;
  std::erase(disks_, disk);
}

Task<> ReplicaStore::Lose(ReplicaPtr replica, Retirement retirement) {
  retirement.wall_ns = ages_.Read().stamp_ns();
  co_await replica->file->Lose(retirement);
  Count(replica.get());
  replica->last_serial = 0;
  replica->known_acked = 0;
  replica->answered_at.reset();
}

Task<Status> ReplicaStore::CheckRoomInHoles(DiskPtr disk, uint64_t bytes) {
  const auto space = co_await MeasureDisk(&env_, disk);
  // On a disk that has failed, or that something else has filled, the write itself fails and the replica is replaced.
  if (!space || space->free_bytes < bytes || space->free_bytes - bytes >= options_.reserve_bytes / 2) co_return Status();
  co_return Fail(Error(Code::kNotEnoughReplicas, "there is no room to fill a hole in the file: " + disk->dir + " has only " +
                                                     std::to_string(space->free_bytes) + " bytes of its reserve left")
                     .WithDetail(ErrorDetail::kClusterFull)
                     .WithNextStep("free some space, or add a server and run picket balance"));
}

bool ReplicaStore::LacksEncryption(const Disk& disk) const {
  return requires_encryption_ && !IsEncrypted(disk.storage.encryption) && !PICKET_MUTANT(disk_needs_encryption);
}

Task<Result<DiskPtr>> ReplicaStore::RoomFor(uint64_t chunk_size) {
  // The master knows the free space only as of the last heartbeat.
  if (options_.capacity_bytes > 0 && !PICKET_MUTANT(capacity_enforced)) {
    if (const uint64_t used = inventory().totals().bytes; used + chunk_size > options_.capacity_bytes) {
      co_return Fail(Error(Code::kNoSpace, "the replicas of this server take " + std::to_string(used) + " of the " +
                                               std::to_string(options_.capacity_bytes) + " bytes of its `capacity`")
                         .WithNextStep("place the chunk on another server"));
    }
  }
  const std::vector<DiskPtr> disks = disks_;
  std::vector<uint64_t> free;
  uint64_t most = 0;
  for (const DiskPtr& disk : disks) {
    Result<SpaceInfo> space = disk->space;
    const bool had_room = disk->space.free_bytes >= options_.reserve_bytes + chunk_size;
    if (env_.Now() >= disk->space_asked_again || !had_room) {
      // Puts that come meanwhile use the last figure, and so stay together for one sync.
      disk->space_asked_again = env_.Now() + kSpaceKnownFor;
      space = co_await MeasureDisk(&env_, disk);
      if (space) disk->space = *space;
      if (!space) disk->space_asked_again = Mono();
    }
    if (!space && disks.size() == 1) co_return Fail(space.error());
    const uint64_t bytes = space && !LacksEncryption(*disk) ? space->free_bytes : 0;
    most = std::max(most, bytes);
    free.push_back(bytes - std::min(bytes, options_.reserve_bytes));
  }
  const auto chosen = PickDisk(free, chunk_size, disks.size() > 1 ? env_.Random() : 0);
  if (chosen) co_return disks[*chosen];
  std::string causes;
  for (const DiskPtr& disk : disks) {
    const std::string cause = LacksEncryption(*disk) ? kLacksEncryption : disk->no_room;
    if (!cause.empty()) causes += (causes.empty() ? "" : "; ") + disk->dir + ": " + cause;
  }
  if (!causes.empty()) {
    co_return Fail(Error(Code::kNoSpace, "no disk of this server has room (" + causes + ")")
                       .WithNextStep("place the chunk on another server"));
  }
  const std::string where = disks.size() == 1 ? disks.front()->dir + " has " : "no disk of this server has more than ";
  co_return Fail(Error(Code::kNoSpace, where + std::to_string(most) + " bytes free, " +
                                           std::to_string(options_.reserve_bytes) + " of them reserved")
                     .WithNextStep("place the chunk on another server"));
}

}  // namespace picket::cs
