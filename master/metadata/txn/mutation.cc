#include "master/metadata/txn/mutation.h"

namespace picket {

Status Mutation::CheckFencesAndGuards() const {
  if (!PICKET_MUTANT(mutation_rechecks)) PICKET_TRY(CheckFences());
  return CheckGuards();
}

Status Mutation::CheckAll() {
  may_repeat_ = true;
  // Memory changes before the batch is staged, and a store that has failed refuses it (HDFS-17861).
  PICKET_TRY(store_->CheckStageable());
  may_repeat_ = false;
  PICKET_TRY(CheckFencesAndGuards());
  Status first = CheckOrder();
  may_repeat_ = !first;
  return first;
}

Status Mutation::StageRefusal(const Error& error, Batch batch) {
  const bool remembered = answers_->RememberRefusal(&batch, *id_, error);
  if (!remembered && batch.events().empty()) return {};
  Sign(&batch);
  return Stage(std::move(batch));
}

Task<Error> Mutation::Refuse(Error error) {
  // An overtaken request seldom waits for a sync, so that a requester who is still there can repeat it at once.
  if (may_repeat_ && error.detail != ErrorDetail::kOverwritten) co_return error;
  if (const Status staged = may_repeat_ ? Status() : StageRefusal(error, {}); !staged) co_return staged.error();
  const Status durable = co_await store_->ReadBarrier();
  if (!durable) co_return durable.error();
  if (!may_repeat_) answers_->Refuse(*id_, error);
  co_return error;
}

std::vector<proto::Sequencer> Mutation::locks() const {
  return answers_->locks_ == nullptr ? std::vector<proto::Sequencer>() : answers_->locks_->LocksOf(*caller_);
}

}  // namespace picket
