// ReplicaStore: a replica that comes whole.
//
// Whatever interrupts it leaves an open replica that nobody vouches for, of a chunk that the master has no record of: an
// orphan, which is collected as any other.
#include <utility>

#include "chunkserver/disk/holes.h"
#include "chunkserver/store/replica_store.h"
#include "common/base/crc32c.h"

namespace picket::cs {

Task<Status> ReplicaStore::Put(ReplicaPtr replica, WholeReplica whole, DiskPtr chosen) {
  Result<DiskPtr> disk = std::move(chosen);
  if (!*disk) disk = co_await RoomFor(whole.data.size());
  if (!disk) co_return Fail(disk.error());
  // A record has no holes.
  const bool sparse = whole.crcs.size() > 1 && MayHaveHoles(whole.crcs);
  if (!sparse && (*disk)->puts->Takes(whole.data.size())) {
    co_return co_await PutInLog(std::move(replica), std::move(whole), *disk);
  }
  const Generation generation = whole.slot.generation;
  // A copy, which has an attempt, counts for nothing until it is sealed.
  whole.slot.state = whole.slot.attempt ? ReplicaState::kCreating : ReplicaState::kOpen;
  PICKET_CO_TRY(co_await Create(replica, std::move(whole.slot), *disk));
  auto file = replica->file;
  Status put = co_await file->Append(std::move(whole.data), std::move(whole.crcs), false);
  if (put) put = co_await file->Seal(generation, whole.sync);
  if (put) co_return put;
  NoteWriteFailure(&env_, disk->get(), put.error());
  // Nothing was promised: the names may go, that of the marks last.
  replica->file.reset();
  replica->disk.reset();
  const std::string dir = (*disk)->replicas + "/";
  for (const std::string& name : {ReplicaFile::DataName(replica->chunk), ReplicaFile::MetaName(replica->chunk)}) {
    (void)co_await env_.fs().Unlink(dir + name);
  }
  co_return put;
}

Task<Status> ReplicaStore::PutInLog(ReplicaPtr replica, WholeReplica whole, DiskPtr disk) {
  const uint64_t size = whole.data.size();
  const uint32_t crc = whole.crcs.back();
  Slot& slot = whole.slot;
  slot.cluster = options_.cluster;
  slot.chunk = replica->chunk;
  slot.state = ReplicaState::kSealed;
  slot.sealed_generation = slot.generation;
  slot.lineage = 1;
  slot.length = size;
  slot.digest = Crc32c(whole.crcs.data(), whole.crcs.size() * sizeof(uint32_t));
  if (whole.sync) {
    slot.durable_length = size;
    slot.tail_crc = size % kBlockSize == 0 ? 0 : crc;
  }
  auto packed = co_await disk->puts->Add(std::move(slot), std::move(whole.data), std::move(whole.crcs), whole.sync);
  if (!packed) {
    NoteWriteFailure(&env_, disk.get(), packed.error());
    co_return Fail(packed.error());
  }
  if (disk->gone) co_return Fail(Code::kIoError, disk->dir + " was taken out of service meanwhile");
  Made(replica.get(), FileOf(disk, std::move(*packed), whole.sync), disk);
  co_return Status();
}

Task<Status> ReplicaStore::SealCopy(ReplicaPtr replica, Generation generation, bool sync) {
  const std::shared_ptr<PutLog> log = replica->disk->puts;
  // A longer one, such as any fragment, has paid for its files and is not worth writing twice.
  const uint64_t length = replica->file->length();
  if (!sync || length > kBlockSize || !log->Takes(length)) co_return co_await replica->file->Seal(generation, sync);
  co_return co_await replica->file->Pack(log, generation);
}

}  // namespace picket::cs
