#include "master/chunks/heartbeat_service.h"

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/congestion.h"
#include "master/chunks/consent.h"
#include "master/store/meta_store.h"

namespace picket {

void HeartbeatService::Register(RpcServer* server) {
  server->Handle<proto::HEARTBEAT>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::HeartbeatResponse>> HeartbeatService::Serve(proto::HeartbeatRequest request) {
  auto response = Beat(request);
  if (response && (response->forget_size() > 0 || response->purge_quarantine_size() > 0)) {
    // What is agreed to for good rests on rows that a crash may still take back.
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    if (archived_ && response->purge_quarantine_size() > 0 && !co_await archived_()) response->clear_purge_quarantine();
    PICKET_CO_TRY(serving_.Check());
    response->set_revision(store_.durable_revision());
  }
  co_return response;
}

bool HeartbeatService::MayExtend(const Server& server, ChunkId chunk, Version version) const {
  if (!serving_.Check()) return false;
  auto found = chunks_.Get(chunk);
  if (!found || !*found) return false;
  const record::Chunk& record = **found;
  if (record.inode() == 0 || record.sealed() || record.current() != version.value ||
      record.minted() != version.value) {
    return false;
  }
  for (const record::Member& member : record.members()) {
    if (member.server() == server.id.value) return member.incarnation() == server.incarnation.value;
  }
  return false;
}

void HeartbeatService::Consent(const proto::HeartbeatRequest& request, proto::HeartbeatResponse* response) const {
  // Whose metadata is not the newest knows of no chunk that it is gone (F12).
  // In safe mode too many have not said yet what they have.
  if (!serving_.Check() || !safe_mode_.MayDelete()) return;
  for (const auto& offered : request.tombstones()) {
    const ChunkId chunk(offered.chunk());
    auto record = chunks_.Get(chunk);
    if (!record) continue;
    if (MayForgetTombstone(*record ? &**record : nullptr, chunks_.IsBeingMade(chunk))) {
      response->add_forget(offered.chunk());
    }
  }
  for (const auto& offered : request.expired_quarantine()) {
    auto record = chunks_.Get(ChunkId(offered.chunk()));
    if (!record) continue;
    const size_t good =
        *record ? view_.RedundancyOf(ChunkId(offered.chunk()), **record).Count(&Redundancy::valid_in_session) : 0;
    if (MayLeaveQuarantine(*record ? &**record : nullptr, good)) response->add_purge_quarantine(offered.name());
  }
}

Result<proto::HeartbeatResponse> HeartbeatService::Beat(const proto::HeartbeatRequest& request) {
  const ServerId id(request.server());
  Server* server = servers_.FindSession(id, request.session());
  if (server == nullptr) {
    return Fail(Error(Code::kNotFound, "chunkserver " + ToString(id) + " is not registered with this session")
                    .WithNextStep("register again"));
  }
  const Liveness before = servers_.LivenessOf(*server);
  servers_.Heard(server, request.space());
  server->key_ring = request.key_ring();
  if (before != Liveness::kLive) {
    PICKET_LOG(env_, kWarning, "chunkserver {} is back: it was {}", ToString(id), LivenessName(before));
  }
  proto::HeartbeatResponse response;
  const bool late = request.beat() != 0 && request.beat() <= server->beat && !PICKET_MUTANT(heartbeat_order);
  if (!late) {
    server->beat = request.beat();
    if (request.has_security()) server->security = request.security();
    reports_.Changes(*server, request.changed(), request.removed());
    Consent(request, &response);
    if (on_activity_) on_activity_(*server, request.activity());
    for (uint64_t slow : request.slow_servers()) servers_.NoteSlow(ServerId(slow));
    Congestion::Of(env_).NoteAt(server->endpoint, request.congestion_ms() * 1ms, env_.Now());
  }
  for (const auto& wanted : request.extensions()) {
    const ChunkId chunk(wanted.chunk());
    const Version version(wanted.version());
    if (MayExtend(*server, chunk, version) && leases_.Extend(chunk, version, id, server->incarnation)) {
      *response.add_extended() = wanted;
    }
  }
  response.mutable_epoch()->set_number(store_.epoch().number);
  response.mutable_epoch()->set_nonce(store_.epoch().nonce);
  response.set_revision(store_.durable_revision());
  response.set_security(serving_.SecurityFor(request.security()));
  response.set_wall_ns(env_.WallNanos());
  response.set_lease_ms(static_cast<uint32_t>(leases_.period() / 1ms));
  if (server->key_ring != keys_.ring_number()) *response.mutable_keys() = keys_.Ring();
  for (const std::string& standby : serving_.standbys()) response.add_standbys(standby);
  return response;
}

}  // namespace picket
