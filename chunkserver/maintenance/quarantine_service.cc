#include "chunkserver/maintenance/quarantine_service.h"

#include "chunkserver/disk/step_budget.h"
#include "chunkserver/store/removal_batches.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"
#include "proto/quarantine.pb.h"

namespace picket::cs {
namespace {

constexpr Nanos kListPageTime = 2s;

Task<Status> PurgeInto(ReplicaStore* store, std::string name, proto::PurgeQuarantineResponse* response) {
  const auto removed = co_await store->Purge(name);
  if (!removed) co_return removed.error().code == Code::kNotFound ? Status() : Fail(removed.error());
  response->add_purged(name);
  response->set_bytes(response->bytes() + *removed);
  co_return Status();
}

std::string Reason(const Quarantined& entry) {
  if (!entry.slot) return "its meta file could not be kept: it cannot be restored";
  const std::string state = entry.slot->raised_in || entry.slot->state == ReplicaState::kSealed
                                ? std::string(StateName(entry.slot->state))
                                : std::string(StateName(entry.slot->state)) + ", unclean";
  switch (entry.slot->retired) {
    case Retired::kDeleted:
      return "deleted by order of the master (" + state + ")";
    case Retired::kReplaced:
      return (entry.slot->state == ReplicaState::kCorrupt ? "" : "stale: ") +
             ("a newer replica was created (" + state + ")");
    case Retired::kUnfinished:
    case Retired::kUnknown:
      break;
  }
  return "deleted (" + state + ")";
}

}  // namespace

Task<Result<proto::ListQuarantineResponse>> QuarantineService::List(proto::ListQuarantineRequest r, Deadline deadline) {
  if (Status admitted = co_await gate_.Admit(r.header()); !admitted) co_return gate_.Refusal(admitted.error());
  QuarantineQuery query{.after = r.after()};
  for (const uint64_t chunk : r.chunks()) query.chunks.emplace(chunk);
  Mono until = Mono::max();
  if (r.limit() > 0) {  // else the master may not ask for another page
    query.limit = r.limit();
    until = env_.Now() + std::min<Nanos>(deadline.Left(env_.Now()) / 2, kListPageTime);
  }
  auto page = co_await store_.quarantine().List(std::move(query), until);
  if (!page) co_return gate_.Refusal(page.error());
  proto::ListQuarantineResponse response;
  response.set_next(page->next);
  StepPacer pacer(env_, kItemsPerStep);
  for (const Quarantined& entry : page->entries) {
    if (pacer.Spend()) co_await pacer.Yield();
    proto::QuarantinedReplica* out = response.add_replicas();
    out->set_name(entry.name);
    out->set_chunk(entry.chunk.value);
    out->set_bytes(entry.bytes);
    out->set_reason(Reason(entry));
    if (!entry.slot) continue;
    out->set_version(entry.slot->version.value);
    out->set_generation(entry.slot->generation.value);
    out->set_since_ns(entry.slot->deleted_ns);
  }
  co_return response;
}

Task<Result<proto::RestoreReplicaResponse>> QuarantineService::Restore(proto::RestoreReplicaRequest r, Mono) {
  if (Status admitted = co_await gate_.Admit(r.header()); !admitted) co_return gate_.Refusal(admitted.error());
  ChunkId chunk;
  if (!Quarantine::ParseName(r.name(), &chunk)) {
    co_return gate_.Refusal(Error(Code::kNotFound, "'" + r.name() + "' is not in quarantine")
                                .WithNextStep("'picket quarantine ls' shows the names"));
  }
  ReplicaPtr replica = store_.FindOrAdd(chunk);
  FifoLock::Ticket ticket = replica->lock().Enqueue();
  co_await ticket.Wait();
  const std::string name = r.name();
  Status restored = co_await RestoreLocked(replica, std::move(r));
  store_.ForgetEmpty(replica);
  if (!restored) co_return gate_.Refusal(std::move(restored).error());
  changes_.Changed(chunk);
  proto::RestoreReplicaResponse response;
  *response.mutable_replica() = ReplicaStore::Report(*replica, gate_.self().incarnation);
  TraceReplica(&env_, gate_.self().server, ProtocolEvent::Kind::kReplicaCreated, *replica, 0);
  PICKET_LOG(env_, kInfo, "chunk {}: restored from quarantine ({}) at version {}, {} bytes, {}", ToString(chunk), name,
             replica->marks().version.ToString(), replica->file->length(), StateName(replica->marks().state));
  co_return response;
}

Task<Status> QuarantineService::RestoreLocked(ReplicaPtr replica, proto::RestoreReplicaRequest r) {
  PICKET_CO_TRY(gate_.Judge(r.header()));
  auto meta = co_await store_.quarantine().ReadMeta(r.name());
  if (!meta) {
    Error e(meta.error().code, r.name() + " cannot be restored: " + meta.error().message);
    co_return Fail(std::move(e).WithNextStep("'picket quarantine ls' shows what can"));
  }
  if (meta->slot.cluster != gate_.self().cluster || meta->slot.chunk != replica->chunk) {
    co_return Fail(Code::kCorrupt, r.name() + ": its meta file is of chunk " + ToString(meta->slot.chunk) +
                                       " in cluster " + meta->slot.cluster);
  }
  const ReplicaState state = meta->slot.state;
  if (state == ReplicaState::kCorrupt || state == ReplicaState::kCreating || state == ReplicaState::kTombstone) {
    co_return Fail(Error(Code::kConflict, r.name() + ": it was " + std::string(StateName(state)) +
                                              " when it was taken away: nothing could be served from it")
                       .WithNextStep("copy its data file by hand if nothing else is left"));
  }
  PICKET_CO_TRY(FenceRestore(replica->marks(), meta->slot.version, meta->slot.generation));
  auto instance = co_await state_.NextInstance();
  if (!instance) co_return Fail(instance.error());
  meta->slot.epoch = gate_.epoch();
  meta->slot.revision = r.header().revision();
  co_return co_await store_.Restore(replica, r.name(), std::move(*meta), *instance);
}

Task<Result<proto::PurgeQuarantineResponse>> QuarantineService::Purge(proto::PurgeQuarantineRequest r, Mono) {
  if (Status admitted = co_await gate_.Admit(r.header()); !admitted) co_return gate_.Refusal(admitted.error());
  proto::PurgeQuarantineResponse response;
  const auto purge = [&](size_t i) { return PurgeInto(&store_, r.names(static_cast<int>(i)), &response); };
  const auto in_force = [&] { return gate_.Judge(r.header()).has_value(); };
  const Removals purged = co_await RemoveInBatches(&env_, static_cast<size_t>(r.names_size()), purge, in_force);
  for (const std::string& name : response.purged()) {
    PICKET_LOG(env_, kInfo, "{} left the quarantine for good, by order", name);
  }
  if (Status judged = gate_.Judge(r.header()); !judged) co_return gate_.Refusal(judged.error());
  if (!purged.status) co_return gate_.Refusal(purged.status.error());
  co_return response;
}

}  // namespace picket::cs
