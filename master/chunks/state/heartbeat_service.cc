#include "master/chunks/state/heartbeat_service.h"

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/congestion.h"
#include "master/chunks/state/consent.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/meta_store.h"

namespace picket {
namespace {

Error UnknownSession(const proto::HeartbeatRequest& request) {
  const std::string server = ToString(ServerId(request.server()));
  return Error(Code::kNotFound, "chunkserver " + server + " is not registered with this session")
      .WithNextStep("register again");
}

}  // namespace

void HeartbeatService::Register(RpcServer* server) {
  server->Handle<proto::HEARTBEAT>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::HeartbeatResponse>> HeartbeatService::Serve(proto::HeartbeatRequest request) {
  Server* server = servers_.FindSession(ServerId(request.server()), request.session());
  if (server == nullptr) co_return Fail(UnknownSession(request));
  const bool late = request.beat() != 0 && request.beat() <= server->beat && !PICKET_MUTANT(heartbeat_order);
  proto::HeartbeatResponse response = Beat(server, request, late);
  bool consents = !late && MayConsent();
  const int extensions = request.extensions_size();
  const int offers = request.tombstones_size() + request.expired_quarantine_size();
  for (int i = 0; i < extensions + (consents ? offers : 0); ++i) {
    if (i > 0 && i % kSlice == 0) {
      co_await env_.Sleep(Nanos(0));
      server = servers_.FindSession(ServerId(request.server()), request.session());
      if (server == nullptr) co_return Fail(UnknownSession(request));
      consents = consents && server->beat == request.beat() && MayConsent();
    }
    if (i < extensions) {
      Extend(*server, request.extensions(i), &response);
    } else {
      Consent(request, i - extensions, &response);
    }
  }
  if (!consents) {
    response.clear_forget();
    response.clear_purge_quarantine();
  }
  if (response.forget_size() > 0 || response.purge_quarantine_size() > 0) {
    // What is agreed to for good rests on rows that a crash may still take back.
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    if (archived_ && response.purge_quarantine_size() > 0 && !co_await archived_()) response.clear_purge_quarantine();
    PICKET_CO_TRY(serving_.Check());
    response.set_revision(store_.durable_revision());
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

void HeartbeatService::Extend(const Server& server, const proto::HeartbeatRequest::Extension& wanted,
                              proto::HeartbeatResponse* response) {
  const ChunkId chunk(wanted.chunk());
  const Version version(wanted.version());
  if (MayExtend(server, chunk, version) && leases_.Extend(chunk, version, server.id, server.incarnation)) {
    *response->add_extended() = wanted;
  }
}

// Whose metadata is not the newest knows of no chunk that it is gone (F12).
// In safe mode too many have not said yet what they have.
bool HeartbeatService::MayConsent() const { return serving_.Check() && safe_mode_.MayDelete(); }

void HeartbeatService::Consent(const proto::HeartbeatRequest& request, int offer,
                               proto::HeartbeatResponse* response) const {
  if (offer < request.tombstones_size()) {
    const ChunkId chunk(request.tombstones(offer).chunk());
    auto record = chunks_.Get(chunk);
    if (record && MayForgetTombstone(*record ? &**record : nullptr, chunks_.IsBeingMade(chunk))) {
      response->add_forget(chunk.value);
    }
    return;
  }
  const auto& offered = request.expired_quarantine(offer - request.tombstones_size());
  auto record = chunks_.Get(ChunkId(offered.chunk()));
  if (!record) return;
  const size_t good =
      *record ? view_.RedundancyOf(ChunkId(offered.chunk()), **record).Count(&Redundancy::valid_in_session) : 0;
  if (MayLeaveQuarantine(*record ? &**record : nullptr, good)) response->add_purge_quarantine(offered.name());
}

proto::HeartbeatResponse HeartbeatService::Beat(Server* server, const proto::HeartbeatRequest& request, bool late) {
  const Liveness before = servers_.LivenessOf(*server);
  servers_.Heard(server, request.space());
  server->key_ring = request.key_ring();
  if (before != Liveness::kLive) {
    PICKET_LOG(env_, kWarning, "chunkserver {} is back: it was {}", ToString(server->id), LivenessName(before));
  }
  proto::HeartbeatResponse response;
  if (!late) {
    server->beat = request.beat();
    server->security = request.security();
    reports_.Changes(*server, request.changed(), request.removed());
    if (on_activity_) on_activity_(*server, request.activity());
    for (uint64_t slow : request.slow_servers()) servers_.NoteSlow(ServerId(slow));
    Congestion::Of(env_).NoteAt(server->endpoint, request.congestion_ms() * 1ms, env_.Now());
  }
  response.mutable_epoch()->set_number(store_.epoch().number);
  response.mutable_epoch()->set_nonce(store_.epoch().nonce);
  response.set_revision(store_.durable_revision());
  response.set_security(serving_.SecurityFor(request.security()));
  serving_.SendUserLimits(request, &response);
  response.set_wall_ns(env_.WallNanos());
  store_.age_clock().Read(response.mutable_ages());
  response.set_lease_ms(static_cast<uint32_t>(leases_.period() / 1ms));
  if (server->key_ring != keys_.ring_number()) *response.mutable_keys() = keys_.Ring();
  for (const std::string& standby : serving_.standbys()) response.add_standbys(standby);
  return response;
}

}  // namespace picket
