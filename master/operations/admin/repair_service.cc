#include "master/operations/admin/repair_service.h"

#include "common/env/step_pacer.h"
#include "master/metadata/namespace/access/visibility.h"

namespace picket {

void RepairService::Register(RpcServer* server) {
  server->Handle<proto::REPAIR_STATUS>([this](auto request, Mono) { return Make(request.caller()); });
}

std::string RepairService::PathOf(ChunkId chunk) const {
  auto record = view_.Record(chunk);
  return record && *record ? view_.PathOf(**record) : std::string();
}

void RepairService::SetHop(ServerId id, Incarnation incarnation, proto::Hop* hop) const {
  hop->set_server(id.value);
  hop->set_incarnation(incarnation.value);
  const Server* server = servers_.Find(id);
  if (server == nullptr) return;
  hop->set_host(server->endpoint.host);
  hop->set_port(server->endpoint.port);
}

Task<Result<proto::RepairStatusResponse>> RepairService::Make(proto::Caller caller) {
  const auto census = co_await census_.AskFresh(kCensusPatience);
  proto::RepairStatusResponse response;
  proto::RepairStatusResponse::Conversion& conversion = *response.mutable_conversion();
  conversion.set_state(conversion_.state);
  conversion.set_running(conversion_.under_way);
  conversion.set_encoded(conversion_.converted);
  conversion.set_decoded(conversion_.decoded);
  conversion.set_failed(conversion_.failed);
  conversion.set_last_failure(conversion_.last_failure);
  if (census) *conversion.mutable_progress() = census->coding;
  const RepairQueue& queue = repairer_.queue();
  for (size_t i = 0; i < kRepairPriorities; ++i) {
    const auto priority = static_cast<RepairPriority>(i);
    auto* out = response.add_queues();
    out->set_priority(std::string(RepairPriorityName(priority)));
    out->set_chunks(queue.waiting(priority));
  }
  for (const auto& [chunk, clone] : clones_.under_way()) {
    auto* out = response.add_clones();
    out->set_chunk(chunk.value);
    SetHop(clone.facts.source, clone.facts.source_incarnation, out->mutable_source());
    SetHop(clone.facts.target, clone.facts.target_incarnation, out->mutable_target());
    out->set_length(clone.facts.length);
    out->set_running_ms((env_.Now() - clone.begun) / 1ms);
    out->set_priority(std::string(RepairPriorityName(clone.facts.priority)));
  }
  for (auto& [chunk, reason] : queue.Blocked(kMaxBlocked)) {
    auto* out = response.add_blocked();
    out->set_chunk(chunk.value);
    out->set_reason(std::move(reason));
  }
  response.set_blocked_count(queue.blocked_count());
  response.set_clones_done(repairer_.counts().done);
  response.set_clones_failed(repairer_.counts().failed);
  response.set_clones_cancelled(repairer_.counts().cancelled);
  response.set_bytes_copied(repairer_.counts().bytes);
  response.set_excess_removed(excess_.removed());
  response.set_state(repairer_.State());
  response.set_starts_in_ms(static_cast<uint64_t>(repairer_.StartsIn() / 1ms));
  StepPacer pacer(env_);
  for (auto& clone : *response.mutable_clones()) {
    co_await pacer.Pace();
    clone.set_path(PathOf(ChunkId(clone.chunk())));
  }
  for (auto& blocked : *response.mutable_blocked()) {
    co_await pacer.Pace();
    blocked.set_path(PathOf(ChunkId(blocked.chunk())));
  }
  co_await HidePaths(&pacer, &view_.names(), caller, response.mutable_clones());
  co_await HidePaths(&pacer, &view_.names(), caller, response.mutable_blocked());
  response.set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

}  // namespace picket
