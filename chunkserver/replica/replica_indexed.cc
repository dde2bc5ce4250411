// ReplicaFile: its entry in the directory's index (replica_index.h).

#include "chunkserver/replica/replica_file.h"

namespace picket::cs {

bool ReplicaFile::Indexable() const {
  return slot_.state == ReplicaState::kSealed && slot_.durable_length == slot_.length && !slot_.tentative && !packed_ &&
         !index_ && !redo_ && !slot_in_doubt_ && slot_lock_.waiting() == 0;
}

void ReplicaFile::AddTo(const std::shared_ptr<ReplicaIndex>& index, bool settled) {
  if (!Indexable() || (slot_unsynced_ && !settled)) return;
  index_position_ = index->Add(slot_);
  index_ = index;
}

Task<Status> ReplicaFile::Unindex() {
  auto ticket = co_await slot_lock_.Lock();
  co_return co_await UnindexLocked();
}

Task<Status> ReplicaFile::UnindexLocked() {
  if (!index_) co_return Status();
  PICKET_CO_TRY(co_await index_->Remove(index_position_));
  index_.reset();
  co_return Status();
}

}  // namespace picket::cs
