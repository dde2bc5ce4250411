#include "master/upkeep/replication/clone_orders.h"

#include <algorithm>
#include <span>

#include "common/base/block.h"
#include "common/base/check.h"
#include "common/base/mutation.h"
#include "master/chunks/fragments/build_request.h"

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
  for (const ServerId id : copy.inputs.empty() ? std::span(&copy.source, 1) : std::span(copy.inputs)) {
    const auto source = servers->find(id);
    if (source == servers->end()) continue;
    ++source->second.copies_out;
    source->second.large_out += large;
  }
  if (const auto target = servers->find(copy.target); target != servers->end()) {
    ++target->second.copies_in;
    target->second.large_in += large;
  }
}

bool CloneOrders::Start(const ChunkView& view, ChunkId chunk, const record::Chunk& record, const RepairPlan& plan) {
  PICKET_CHECK(!full() || PICKET_MUTANT(repair_cluster_limit));
  const Server* source = servers_.Find(plan.source);
  const Server* target = servers_.Find(plan.target);
  if (source == nullptr || target == nullptr || under_way_.contains(chunk)) return false;
  const record::Chunk output = plan.fragment ? FragmentRecord(chunk, record, plan.index) : record;
  Clone clone;
  clone.chunk = chunk;
  clone.attempt = orders_.NewAttempt();
  clone.facts = CloneFacts{source->id,       source->incarnation, target->id,      target->incarnation,
                           Version(output.current()), output.length(), output.digest(), plan.priority,
                           plan.fragment, plan.index, plan.inputs, plan.salvage};
  clone.in_place = plan.in_place;
  clone.begun = env_.Now();

  const uint64_t bytes_per_second = plan.bytes_per_second > 0 ? plan.bytes_per_second : options_.bytes_per_second;
  under_way_[chunk] = clone;
  servers_.NoteCreation(target->id);
  servers_.NoteCopy(target->id, output.length());
  const auto send = [&](proto::Method method, auto request, uint64_t input_bytes) {
    request.set_bytes_per_second(bytes_per_second);
    env_.Spawn(Run(this, clone, method, std::move(request), Orders::TimeFor(input_bytes, bytes_per_second)));
  };
  if (plan.salvage != 0) {
    proto::CloneReplicaRequest request = Orders::Request(clone.output(), output, servers_.HopOf(*target));
    *request.mutable_salvage() = view.CopiesOf(chunk, record);
    send(proto::CLONE_REPLICA, std::move(request), record.length());
  } else if (plan.inputs.empty()) {
    send(proto::CLONE_REPLICA, Orders::Request(clone.output(), output, servers_.HopOf(*source)), output.length());
  } else {
    proto::BuildFragmentRequest request = BuildRequestFor(view, servers_, chunk, record, plan.inputs);
    SetFragmentOutput(&request, record, plan.index);
    send(proto::BUILD_FRAGMENT, std::move(request), record.length());
  }
  return true;
}

void CloneOrders::Cancel(ChunkId chunk) {
  const auto it = under_way_.find(chunk);
  if (it == under_way_.end()) return;
  End(it->second);
  under_way_.erase(it);
}

template <class Request>
Task<> CloneOrders::Run(CloneOrders* self, Clone clone, proto::Method method, Request request, Nanos timeout) {
  auto answer = co_await self->orders_.Send<proto::CloneReplicaResponse>(
      method, clone.facts.target, clone.facts.target_incarnation, clone.attempt, std::move(request), timeout);
  const Clone* known = self->Find(clone.chunk);
  if (known == nullptr || known->attempt != clone.attempt) co_return;  // cancelled
  self->under_way_.erase(clone.chunk);
  // A copy that is not waited for any more would go on.
  if (!answer && answer.error().code == Code::kDeadlineExceeded) {
    self->env_.Reached("clone_late");
    self->End(clone);
  }
  self->ended_(clone, std::move(answer));
}

void CloneOrders::End(const Clone& clone) {
  env_.Spawn(orders_.CancelCopy(clone.facts.target, clone.facts.target_incarnation, clone.output(), clone.attempt));
}

}  // namespace picket
