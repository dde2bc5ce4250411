// ReplicaFile: one that came whole, and whose bytes are in a log until it has durable files of its own (put_log.h).
#include "chunkserver/replica/put_log.h"
#include "chunkserver/replica/replica_file.h"
#include "common/base/check.h"
#include "common/base/mutation.h"

namespace picket::cs {

void ReplicaFile::SetLogged(Logged logged, bool durable) {
  PICKET_CHECK(MayBeLogged(slot_.state) && slot_.length <= kBlockSize && !open_);
  logged_ = std::make_unique<Logged>(std::move(logged));
  slot_unsynced_ = !durable;
}

Task<Status> ReplicaFile::WriteWhole(Env* env, std::string dir, Slot slot, Buffer data, uint32_t crc) {
  const std::string stem = dir + "/";
  auto file = co_await env->fs().Open(stem + DataName(slot.chunk), OpenMode::kCreate);
  if (!file) co_return Fail(file.error());
  if (!data.empty()) PICKET_CO_TRY(co_await (*file)->WriteAt(0, data));
  auto meta = co_await env->fs().Open(stem + MetaName(slot.chunk), OpenMode::kCreate);
  if (!meta) co_return Fail(meta.error());
  // Zeros are written, not left as holes: every later change overwrites.
  Buffer bytes = env->Allocate(kTableOffset + TableBytes(slot.chunk_size));
  std::memset(bytes.data(), 0, bytes.size());
  const std::string encoded = EncodeSlot(slot);
  std::memcpy(bytes.data() + slot.sequence % 2 * kSlotSize, encoded.data(), encoded.size());
  std::memcpy(bytes.data() + kTableOffset, &crc, sizeof crc);
  co_return co_await (*meta)->WriteAt(0, bytes);
}

std::shared_ptr<ReplicaFile::Handles> ReplicaFile::OpenLogged() const {
  auto handles = std::make_shared<Handles>();
  handles->data = logged_->file;
  handles->data_at = logged_->at;
  handles->table = {logged_->crc};  // before it grows it gets files, and their handles
  return handles;
}

Task<Status> ReplicaFile::Place() {
  auto ticket = co_await slot_lock_.Lock();
  co_return co_await PlaceLocked();
}

Task<Status> ReplicaFile::PlaceLocked() {
  if (!logged_ || logged_->placed) co_return Status();
  const Logged from = *logged_;
  Buffer data = env_.Allocate(slot_.length);
  auto n = co_await from.file->ReadAt(from.at, data);
  if (!n && slot_.state == ReplicaState::kSealed) {
    co_return Fail(Code::kUnavailable, "it cannot be read from the log: " + n.error().message);
  }
  // Bytes that have rotted there are found here by whoever reads them next, as any others.
  PICKET_CO_TRY(co_await WriteWhole(&env_, names_->dir(), slot_, data.Slice(0, n ? *n : 0), from.crc));
  if (open_) {
    auto own = co_await OpenOwn();
    if (!own) co_return Fail(own.error());
    open_ = std::move(*own);
  }
  if (logged_) logged_->placed = true;
  co_return Status();
}

Task<Status> ReplicaFile::Own() {
  auto ticket = co_await slot_lock_.Lock();
  co_return co_await OwnLocked();
}

Task<Status> ReplicaFile::OwnLocked() {
  if (!logged_) co_return Status();
  PICKET_CO_TRY(co_await PlaceLocked());
  auto own = co_await OpenOwn();
  if (!own) co_return Fail(own.error());
  if (PICKET_MUTANT(put_own)) {
    logged_.reset();
    co_return Status();
  }
  std::vector<Task<Status>> syncs;
  syncs.push_back((*own)->data->Sync());
  syncs.push_back((*own)->meta->Sync());
  syncs.push_back(DirSync::Run(names_));
  for (Status& done : co_await WhenAll(&env_, std::move(syncs))) {
    if (done) continue;
    if (IsResourceShortage(done.error())) co_return done;  // the directory's sync, which did not begin
    if (!logged_) co_return GiveUp("sync", done.error());
    // The log has it still, and stays until a sync has covered files that were written anew.
    logged_->placed = false;
    (void)co_await PlaceLocked();
    co_return done;
  }
  logged_.reset();
  slot_unsynced_ = false;
  co_return Status();
}

Task<Status> ReplicaFile::EntombInLog(Slot tombstone) {
  // Its meta file will begin with this slot, as any other does with its first (first_slot.h).
  tombstone.sequence += 2;
  const std::shared_ptr<PutLog> log = logged_->log.lock();
  PICKET_CO_TRY(co_await log->Entomb(*logged_, tombstone));
  slot_ = std::move(tombstone);
  slot_unsynced_ = false;
  open_.reset();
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
