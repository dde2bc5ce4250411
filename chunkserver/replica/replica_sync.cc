// ReplicaFile: syncs and seals in one round, and what a power cut in the middle of one leaves.
//
// Bytes, table and slot become durable side by side, in any order: one wait for the disk in place of two. So the slot is
// tentative. A start that finds it looks whether the rest is there, and believes the slot as far as it is; a seal that
// is not whole is none. Nobody was told then, as the answer waits for all of it.
#include <utility>

#include "chunkserver/replica/replica_file.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::cs {

Task<Status> ReplicaFile::SyncAtOnce(Slot tentative, Slot proven) {
  auto handles = open_;
  const bool bytes = tentative.durable_length < tentative.length;
  tentative.tentative = bytes;
  if (PICKET_MUTANT(slot_tentative)) tentative = proven;
  PICKET_CO_TRY(co_await PutSlot(handles->meta, &tentative));
  std::vector<Task<Status>> syncs;
  if (!PICKET_MUTANT(sync_slot)) syncs.push_back(handles->meta->Sync());
  if (bytes && !PICKET_MUTANT(sync_content)) syncs.push_back(handles->data->Sync());
  if (Status done = co_await AllSucceed(&env_, std::move(syncs)); !done) co_return GiveUp("sync", done.error());
  table_synced_blocks_ = std::max(table_synced_blocks_, proven.length / kBlockSize);
  proven.sequence = tentative.sequence;
  slot_ = std::move(proven);
  slot_spare_ = false;
  if (!bytes) co_return Status();
  // A start that has to look at the bytes takes time, and cannot tell those that rot has taken since from those that
  // never came. So the slot says soon that they are there: it need not be durable, nor even be written.
  Slot spare = slot_;
  if (co_await PutSlot(handles->meta, &spare)) {
    slot_.sequence = spare.sequence;
    slot_spare_ = true;
  }
  co_return Status();
}

bool ReplicaFile::HasRemovedFile() const {
  return open_ && ((open_->data && open_->data->IsRemoved()) || (open_->meta && open_->meta->IsRemoved()));
}

Status ReplicaFile::CheckNotRemoved() {
  if (!HasRemovedFile() || PICKET_MUTANT(sync_checks_names)) return {};
  return GiveUp("sync", Error(Code::kNotFound, DataPath() + " or its meta file has been deleted"));
}

bool ReplicaFile::UnloadIfReplaced() {
  if (slot_.state != ReplicaState::kSealed || !CanUnload() || !HasRemovedFile()) return false;
  Unload();
  return true;
}

Task<Status> ReplicaFile::SyncNow() {
  if (packed_) co_return co_await WriteRecord(slot_);
  PICKET_CO_TRY(co_await Changeable());
  const uint64_t length = length_;
  if (length == slot_.durable_length && !pending()) co_return Status();
  const uint32_t tail_crc = TailCrc();
  Slot next = slot_;
  next.length = next.durable_length = length;
  next.tail_crc = tail_crc;
  // A slot makes the redo file void: it must not be there before the bytes are.
  const bool in_redo = pending() || (tail_logged() && !PICKET_MUTANT(tail_before_slot));
  if (!in_redo && slot_.state == ReplicaState::kOpen) {
    Slot tentative = slot_;
    tentative.length = length;
    tentative.digest = tail_crc;
    co_return co_await SyncAtOnce(std::move(tentative), std::move(next));
  }
  PICKET_CO_TRY(co_await SyncContent(length));
  co_return co_await WriteSlot(open_->meta, std::move(next), true);
}

Task<Status> ReplicaFile::Seal(Generation generation, bool sync) {
  auto ticket = co_await slot_lock_.Lock();
  PICKET_CO_TRY(Usable());
  if (packed_ && generation == slot_.sealed_generation) co_return co_await WriteRecord(slot_);
  PICKET_CO_TRY(co_await Changeable());
  PICKET_CO_TRY(CheckNotRemoved());
  auto handles = open_;
  // Also when it has that length already: what was reserved of a chunk not filled goes back.
  if (loose_ && length_ < slot_.chunk_size) PICKET_CO_TRY(co_await handles->data->Truncate(length_));
  loose_ = reserved_ = false;
  const uint64_t blocks = BlocksIn(length_);
  if (length_ % kBlockSize != 0) PICKET_CO_TRY(co_await WriteTable(blocks - 1, 1));
  Slot next = slot_;
  next.state = ReplicaState::kSealed;
  next.length = length_;
  next.digest = Crc32c(handles->table.data(), blocks * 4);
  next.sealed_generation = generation;
  next.overwritten = false;
  const bool redo = redo_ || slot_.overwritten;
  sync = sync || pending();  // readers of a sealed replica get the data file as it is
  sync = sync || tail_logged();  // it is promised, and any slot makes it void
  if (!sync) co_return co_await WriteSlot(open_->meta, std::move(next), false);
  Slot proven = next;
  proven.durable_length = length_;
  proven.tail_crc = TailCrc();
  // One that is sealed already was told so, perhaps: it has no way back.
  if (!redo && slot_.state == ReplicaState::kOpen) co_return co_await SyncAtOnce(std::move(next), std::move(proven));
  table_synced_blocks_ = 0;  // the tail's entry counts from now on
  PICKET_CO_TRY(co_await SyncContent(std::max(length_, kBlockSize)));
  table_synced_blocks_ = length_ / kBlockSize;
  PICKET_CO_TRY(co_await WriteSlot(open_->meta, std::move(proven), true));
  if (redo) co_await RemoveRedo();
  co_return Status();
}

Task<Status> ReplicaFile::TakeBackSeal() {
  env_.Reached("seal_taken_back");
  open_.reset();
  auto meta = co_await OpenMeta();
  if (!meta) co_return Fail(meta.error());
  Slot open = slot_;
  open.state = ReplicaState::kOpen;
  open.length = open.durable_length;
  open.digest = 0;
  open.sealed_generation = Generation();
  {
    auto ticket = co_await slot_lock_.Lock();
    PICKET_CO_TRY(co_await WriteSlot(*meta, std::move(open), true));
  }
  length_ = slot_.durable_length;
  co_return co_await Recover();
}

}  // namespace picket::cs
