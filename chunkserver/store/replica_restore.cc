// ReplicaStore: what comes back from quarantine, and what goes for good.
#include "chunkserver/store/replica_store.h"
#include "common/base/crc32c.h"
#include "common/base/piece_crcs.h"
#include "common/obs/log.h"

namespace picket::cs {

Task<Status> ReplicaStore::Restore(ReplicaPtr replica, std::string name, Quarantine::Meta meta, InstanceId instance) {
  auto found = co_await quarantine_.DiskOf(name);
  if (!found) co_return Fail(found.error());
  const DiskPtr disk = *found;
  PICKET_CO_TRY(co_await Trust(replica));
  if (meta.packed) {
    PICKET_CO_TRY(co_await RestorePacked(replica, disk, std::move(meta), instance));
    if (auto removed = co_await quarantine_.Remove(name); !removed) {
      PICKET_LOG(env_, kWarning, "{}: restored, but it also stays in quarantine: {}", name, removed.error().message);
    }
    co_return Status();
  }
  // Its tombstone may be on another disk: then the marks come here with it, and that one goes at the end.
  const DiskPtr elsewhere = replica->file && replica->disk != disk ? replica->disk : nullptr;
  const std::string meta_path = disk->replicas + "/" + ReplicaFile::MetaName(replica->chunk);
  // First a tombstone with the rest of the meta file behind it: until the last step a start finds that, and
  // puts the data back into quarantine.
  Slot tombstone = replica->file ? replica->file->slot() : meta.slot;
  const std::shared_ptr<ReplicaFile> before = replica->file;
  if (replica->file && !elsewhere) {
    PICKET_CO_TRY(co_await replica->file->Own());
    auto live = co_await env_.fs().Open(meta_path, OpenMode::kReadWrite);
    if (!live) co_return Fail(live.error());
    Buffer rest = Buffer::Copy(meta.rest);
    PICKET_CO_TRY(co_await (*live)->WriteAt(kProgressOffset, rest));
    PICKET_CO_TRY(co_await (*live)->Sync());
  } else {
    tombstone.state = ReplicaState::kTombstone;
    tombstone.sequence = 0;
    std::string content = EncodeSlot(tombstone);
    content.resize(2 * kSlotSize);
    PICKET_CO_TRY(co_await WriteFileAtomic(&env_.fs(), meta_path, content + meta.rest));
    replica->file = std::make_shared<ReplicaFile>(env_, disk->names, tombstone);
    replica->disk = disk;
    Count(replica.get());
  }
  PICKET_CO_TRY(co_await disk->quarantine.TakeData(name, replica->chunk));

  Slot slot = meta.slot;
  slot.sequence = tombstone.sequence + 1;
  slot.instance = instance;
  slot.deleted_ns = 0;
  slot.retired = Retired::kUnknown;
  // It was away: nobody vouches for what an unsealed one has.
  if (slot.state != ReplicaState::kSealed) slot.raised_in = Incarnation();
  auto live = co_await env_.fs().Open(meta_path, OpenMode::kReadWrite);
  if (!live) co_return Fail(live.error());
  Buffer bytes = Buffer::Copy(EncodeSlot(slot));
  PICKET_CO_TRY(co_await (*live)->WriteAt(slot.sequence % 2 * kSlotSize, bytes));
  PICKET_CO_TRY(co_await (*live)->Sync());

  replica->file = std::make_shared<ReplicaFile>(env_, disk->names, slot);
  replica->last_serial = 0;
  replica->answered_at.reset();
  replica->known_acked = 0;
  replica->Forget();
  if (slot.state != ReplicaState::kSealed || slot.durable_length < slot.length) {
    PICKET_CO_TRY(co_await Recover(replica, /*wait=*/true));
  }
  Count(replica.get());
  if (elsewhere && !elsewhere->gone) co_await Supersede(elsewhere, before, Incarnation());
  if (auto removed = co_await quarantine_.Remove(name); !removed) {
    PICKET_LOG(env_, kWarning, "{}: restored, but its meta file stays in quarantine: {}", name,
               removed.error().message);
  }
  co_return Status();
}

// The data is copied to a new record, whose higher instance wins over the tombstone from then on.
Task<Status> ReplicaStore::RestorePacked(ReplicaPtr replica, DiskPtr disk, Quarantine::Meta meta, InstanceId instance) {
  auto data = co_await disk->puts->Read(meta.packed);
  if (!data) co_return Fail(data.error());
  std::vector<uint32_t> crcs = PieceCrcs(0, data->view());
  if (crcs.empty() || Crc32c(crcs.data(), crcs.size() * sizeof(uint32_t)) != meta.slot.digest) {
    co_return Fail(Error(Code::kCorrupt,
                         "chunk " + ToString(replica->chunk) + ": its bytes in quarantine do not match their checksum")
                       .WithNextStep("restore it on another server"));
  }
  Slot slot = std::move(meta.slot);
  slot.sequence = 0;
  slot.instance = instance;
  slot.deleted_ns = 0;
  slot.retired_key = 0;
  slot.retired = Retired::kUnknown;
  auto packed = co_await disk->puts->Add(std::move(slot), std::move(*data), std::move(crcs), true);
  if (!packed) co_return Fail(packed.error());
  if (disk->gone) co_return Fail(Code::kIoError, disk->dir + " was taken out of service meanwhile");
  const std::shared_ptr<ReplicaFile> before = replica->file;
  const DiskPtr where = replica->disk;
  Made(replica.get(), FileOf(disk, std::move(*packed)), disk);
  Count(replica.get());
  if (before && !where->gone) co_await Supersede(where, before, Incarnation());
  co_return Status();
}

Task<Result<uint64_t>> ReplicaStore::Purge(std::string name) {
  ChunkId chunk;
  if (!Quarantine::ParseName(name, &chunk)) co_return Fail(Code::kNotFound, name + " is not in quarantine");
  ReplicaPtr replica = FindOrAdd(chunk);
  FifoLock::Ticket ticket = replica->lock().Enqueue();
  co_await ticket.Wait();
  auto removed = co_await quarantine_.Remove(name);
  ForgetEmpty(replica);
  co_return removed;
}

Task<Status> ReplicaStore::ForgetTombstone(ReplicaPtr replica) {
  const DiskPtr disk = replica->disk;
  if (!disk->gone) {
    PICKET_CO_TRY(co_await Trust(replica));
    PICKET_CO_TRY(co_await disk->puts->MayForget());
  }
  if (!disk->gone && replica->file->packed()) {
    PICKET_CO_TRY(co_await disk->puts->Change(replica->file->packed(), PutRecord::kReleased));
  } else if (!disk->gone) {
    // Data that a failed move left here would be bytes without a meta file.
    PICKET_CO_TRY(co_await disk->quarantine.MoveData(replica->file->slot()));
    Status gone = co_await env_.fs().Unlink(disk->replicas + "/" + ReplicaFile::MetaName(replica->chunk));
    if (!gone && gone.error().code != Code::kNotFound) co_return gone;
    PICKET_CO_TRY(co_await DirSync::Run(disk->names));
  }
  replica->file.reset();
  ForgetEmpty(replica);
  co_return Status();
}

}  // namespace picket::cs
