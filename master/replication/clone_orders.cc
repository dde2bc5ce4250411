#include "master/replication/clone_orders.h"

#include <algorithm>

#include "common/base/block.h"
#include "common/base/check.h"
#include "common/base/mutation.h"

namespace picket {

const Clone* CloneOrders::Find(ChunkId chunk) const {
  const auto it = under_way_.find(chunk);
  return it == under_way_.end() ? nullptr : &it->second;
}

void CloneOrders::CountInto(RepairServers* servers) const {
  for (auto& [id, server] : *servers) server.copies_out = server.copies_in = server.large_out = server.large_in = 0;
  for (const auto& [chunk, clone] : under_way_) CountInto(servers, clone.facts);
}

void CloneOrders::CountInto(RepairServers* servers, const CloneFacts& copy) {
  const size_t large = copy.length > kBlockSize ? 1 : 0;
  if (const auto source = servers->find(copy.source); source != servers->end()) {
    ++source->second.copies_out;
    source->second.large_out += large;
  }
  if (const auto target = servers->find(copy.target); target != servers->end()) {
    ++target->second.copies_in;
    target->second.large_in += large;
  }
}

bool CloneOrders::Start(ChunkId chunk, const record::Chunk& record, const RepairPlan& plan) {
  PICKET_CHECK(!full() || PICKET_MUTANT(repair_cluster_limit));
  const Server* source = servers_.Find(plan.source);
  const Server* target = servers_.Find(plan.target);
  if (source == nullptr || target == nullptr || under_way_.contains(chunk)) return false;
  Clone clone;
  clone.chunk = chunk;
  clone.attempt = orders_.NewAttempt();
  clone.facts = CloneFacts{source->id,       source->incarnation, target->id,      target->incarnation,
                           Version(record.current()), record.length(), record.digest(), plan.priority};
  clone.in_place = plan.in_place;
  clone.begun = env_.Now();

  proto::CloneReplicaRequest request = Orders::Request(chunk, record, *source);
  const uint64_t bytes_per_second = plan.bytes_per_second > 0 ? plan.bytes_per_second : options_.bytes_per_second;
  request.set_bytes_per_second(bytes_per_second);
  under_way_[chunk] = clone;
  servers_.NoteCreation(target->id);
  env_.Spawn(Run(this, clone, std::move(request), Orders::TimeFor(record.length(), bytes_per_second)));
  return true;
}

void CloneOrders::Cancel(ChunkId chunk) {
  const auto it = under_way_.find(chunk);
  if (it == under_way_.end()) return;
  env_.Spawn(End(this, it->second));
  under_way_.erase(it);
}

Task<> CloneOrders::Run(CloneOrders* self, Clone clone, proto::CloneReplicaRequest request, Nanos timeout) {
  auto answer = co_await self->orders_.Send<proto::CloneReplicaResponse>(
      proto::CLONE_REPLICA, clone.facts.target, clone.facts.target_incarnation, clone.attempt, std::move(request),
      timeout);
  const Clone* known = self->Find(clone.chunk);
  if (known == nullptr || known->attempt != clone.attempt) co_return;  // cancelled
  self->under_way_.erase(clone.chunk);
  // A copy that is not waited for any more would go on.
  if (!answer && answer.error().code == Code::kDeadlineExceeded) {
    self->env_.Reached("clone_late");
    self->env_.Spawn(End(self, clone));
  }
  self->ended_(clone, std::move(answer));
}

Task<> CloneOrders::End(CloneOrders* self, Clone clone) {
  proto::CancelCloneRequest request;
  request.set_chunk(clone.chunk.value);
  request.set_clone_attempt(clone.attempt.value);
  // Its word matters to nobody: what the target makes of it, its reports tell.
  auto ignored = co_await self->orders_.Send<proto::CancelCloneResponse>(
      proto::CANCEL_CLONE, clone.facts.target, clone.facts.target_incarnation, self->orders_.NewAttempt(),
      std::move(request), 5s);
}

}  // namespace picket
