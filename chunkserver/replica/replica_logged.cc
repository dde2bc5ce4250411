// ReplicaFile: a replica that is a record in the put log (put_log.h), and its move to files of its own.
#include "chunkserver/replica/put_log.h"
#include "chunkserver/replica/replica_file.h"
#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::cs {

void ReplicaFile::SetLogged(std::shared_ptr<PutLog> log, PackedPtr packed, bool durable) {
  PICKET_CHECK(MayBeLogged(slot_.state) && slot_.length <= kMaxPutData && !open_);
  unconfirmed_ = !packed->confirmed;
  log_ = std::move(log);
  packed_ = std::move(packed);
  slot_unsynced_ = !durable;
}

Task<Status> ReplicaFile::OpenLogged() {
  auto place = co_await log_->Open(packed_);
  if (!place) co_return Fail(place.error());
  if (open_ || !packed_) co_return Status();
  auto crcs = co_await log_->ReadCrcs(packed_);
  if (!crcs) co_return Fail(crcs.error());
  if (open_ || !packed_) co_return Status();
  const bool checked = crcs->size() > 1 && !PICKET_MUTANT(put_table_digest);  // the head's checksum covers a single one
  if (checked && Crc32c(crcs->data(), crcs->size() * sizeof(uint32_t)) != slot_.digest) {
    co_return Fail(Code::kCorrupt, "the CRC table of its record does not match the sealed digest");
  }
  open_ = std::make_shared<Handles>();
  open_->packed = std::move(*place);
  open_->table = std::move(*crcs);  // before it grows it gets files, and their handles
  co_return Status();
}

DataPlace ReplicaFile::Data() const { return open_->packed ? *open_->packed : DataPlace{.file = open_->data}; }

Task<Status> ReplicaFile::WriteRecord(Slot next) {
  PICKET_CO_TRY(co_await RemoveStrays());
  // Its meta file may one day begin with this slot, as any other does with its first (first_slot.h).
  next.sequence = slot_.sequence + 2;
  next.durable_length = next.length;
  next.tail_crc = next.length % kBlockSize == 0 ? 0 : packed_->record().crc;
  const bool was_corrupt = next.state == ReplicaState::kTombstone && slot_.state == ReplicaState::kCorrupt;
  PICKET_CO_TRY(co_await log_->Change(packed_, was_corrupt ? PutRecord::kWasCorrupt : 0, next));
  slot_ = std::move(next);
  slot_unsynced_ = false;
  co_return Status();
}

Task<Status> ReplicaFile::RemoveStrays() {
  if (!strays_) co_return Status();
  for (const std::string& path : {MetaPath(), DataPath()}) {
    const Status gone = co_await env_.fs().Unlink(path);
    if (!gone && gone.error().code != Code::kNotFound) co_return gone;
  }
  if (!PICKET_MUTANT(put_strays)) PICKET_CO_TRY(co_await DirSync::Run(names_));
  strays_ = false;
  co_return Status();
}

Task<Status> ReplicaFile::Pack(std::shared_ptr<PutLog> log, Generation generation) {
  auto ticket = co_await slot_lock_.Lock();
  PICKET_CO_TRY(Usable());
  if (redo_) co_return Fail(Code::kConflict, "chunk " + ToString(slot_.chunk) + ": its copy was overwritten meanwhile");
  auto data = co_await ReadLocked(0, length_);
  if (!data) co_return Fail(data.error());
  std::vector<uint32_t> crcs = BlockCrcs();
  // With the same sequence number the record wins over the files, until they change: after a failure they will.
  Slot next = slot_;
  next.state = ReplicaState::kSealed;
  next.length = next.durable_length = length_;
  next.tail_crc = TailCrc();
  next.digest = Crc32c(crcs.data(), crcs.size() * sizeof(uint32_t));
  next.sealed_generation = generation;
  auto packed = co_await log->Add(next, std::move(*data), std::move(crcs), true);
  if (!packed) co_return Fail(packed.error());
  slot_ = std::move(next);
  open_.reset();
  SetLogged(std::move(log), std::move(*packed), true);
  reserved_ = false;
  strays_ = true;
  (void)co_await RemoveStrays();  // or else before its next change
  co_return Status();
}

Task<Status> ReplicaFile::Own() {
  auto ticket = co_await slot_lock_.Lock();
  co_return co_await OwnLocked();
}

// A tombstone gets only a meta file: its data stays in the log, in quarantine.
Task<Status> ReplicaFile::OwnLocked() {
  if (!packed_) co_return Status();
  PICKET_CO_TRY(co_await RemoveStrays());
  auto own = std::make_shared<Handles>();
  if (slot_.state != ReplicaState::kTombstone) {
    Result<std::vector<uint32_t>> crcs = open_ ? open_->table : std::vector<uint32_t>();
    if (!open_) crcs = co_await log_->ReadCrcs(packed_);
    if (!crcs) co_return Fail(crcs.error());
    own->table = std::move(*crcs);
    auto data = co_await log_->Read(packed_);
    if (!data) co_return Fail(data.error());
    strays_ = true;
    auto file = co_await env_.fs().Open(DataPath(), OpenMode::kCreate);
    if (!file) co_return Fail(file.error());
    own->data = std::move(*file);
    // Bytes that have rotted there are found here by whoever reads them next, as any others.
    PICKET_CO_TRY(co_await own->data->WriteAt(0, *data));
  }
  strays_ = true;
  auto meta = co_await env_.fs().Open(MetaPath(), OpenMode::kCreate);
  if (!meta) co_return Fail(meta.error());
  own->meta = std::move(*meta);
  // Zeros are written, not left as holes: every later change overwrites.
  const Buffer bytes = Buffer::Zeros(kTableOffset + TableBytes(slot_.chunk_size));
  const std::string encoded = EncodeSlot(slot_);
  std::memcpy(bytes.data() + slot_.sequence % 2 * kSlotSize, encoded.data(), encoded.size());
  own->table.resize(BlocksIn(slot_.chunk_size));
  std::memcpy(bytes.data() + kTableOffset, own->table.data(), own->table.size() * sizeof(uint32_t));
  PICKET_CO_TRY(co_await own->meta->WriteAt(0, bytes));
  if (!PICKET_MUTANT(put_own)) {
    std::vector<Task<Status>> syncs;
    if (own->data) syncs.push_back(own->data->Sync());
    syncs.push_back(own->meta->Sync());
    syncs.push_back(DirSync::Run(names_));
    PICKET_CO_TRY(co_await AllSucceed(&env_, std::move(syncs)));
  }
  if (open_) open_ = std::move(own);
  strays_ = slot_unsynced_ = false;
  const auto log = std::exchange(log_, nullptr);
  const auto packed = std::exchange(packed_, nullptr);
  if (!PICKET_MUTANT(put_released)) co_await log->Release(packed, 0);
  co_return Status();
}

Task<Status> ReplicaFile::Changeable() {
  PICKET_CO_TRY(Usable());
  if (open_ && open_->read_only) {
    auto writable = co_await OpenOwn();
    if (!writable) co_return Fail(writable.error());
    open_ = std::move(*writable);
  }
  co_return co_await OwnLocked();
}

}  // namespace picket::cs
