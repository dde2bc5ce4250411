#include "master/chunks/servers/registration.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/release.h"
#include "common/obs/log.h"
#include "common/rpc/client.h"
#include "master/metadata/store/age_clock.h"

namespace picket {
namespace {

SeenMark MarkIn(const proto::RegisterCompleteRequest& request) {
  const proto::EpochMark& mark = request.mark();
  return {Epoch{mark.epoch().number(), mark.epoch().nonce()}, mark.revision(), mark.timeline()};
}

}  // namespace

void Registration::Register(RpcServer* server) {
  server->Handle<proto::REGISTER_BEGIN>([this](auto request, Mono) { return ServeBegin(std::move(request)); });
  server->Handle<proto::REGISTER_COMPLETE>([this](auto request, Mono) { return ServeComplete(std::move(request)); });
}

Task<Result<proto::RegisterBeginResponse>> Registration::ServeBegin(proto::RegisterBeginRequest request) {
  co_return Begin(request);
}

Task<Result<proto::RegisterCompleteResponse>> Registration::ServeComplete(proto::RegisterCompleteRequest request) {
  PICKET_CO_TRY(Authenticate(request));
  const ServerId id(request.server());
  const Endpoint endpoint(request.host(), static_cast<uint16_t>(request.port()));
  co_await history_.ConsultIfOtherHistory(id, endpoint, MarkIn(request));
  Probe probe;
  if (auto old = OldAddress(id, endpoint)) {
    probe = co_await ProbeAt(std::move(*old), id, Incarnation(request.incarnation()));
  }
  co_return Complete(request, probe);
}

Result<proto::RegisterBeginResponse> Registration::Begin(const proto::RegisterBeginRequest& request) {
  const ServerId server(request.server());
  if (request.cluster() != secret_.cluster) {
    return Fail(Error(Code::kWrongCluster, "chunkserver " + ToString(server) + " belongs to cluster " +
                                               request.cluster() + ", this master to " + secret_.cluster)
                    .WithNextStep("point the chunkserver at its own master, or give it a directory made by "
                                  "init for this cluster"));
  }
  if (request.protocol() != kProtocol) {
    return Fail(Error(Code::kUnsupported, "chunkserver " + ToString(server) + " speaks protocol " +
                                              std::to_string(request.protocol()) + ", this master " +
                                              std::to_string(kProtocol))
                    .WithNextStep("run the same release of both"));
  }
  if (!server || request.nonce().size() != kNonceBytes) {
    return Fail(Code::kInvalidArgument, "a registration needs a server id and a nonce of " +
                                            std::to_string(kNonceBytes) + " bytes");
  }
  if (pending_.size() >= kMaxPending && !pending_.contains(server)) {
    pending_.erase(std::ranges::min_element(pending_, {}, [](const auto& p) { return p.second.order; }));
  }
  Pending& pending = pending_[server];
  pending = Pending{request.nonce(), env_.RandomBytes(kNonceBytes), ++order_};

  proto::RegisterBeginResponse response;
  response.set_challenge(pending.challenge);
  response.set_release(kRelease);
  response.set_requires_encryption(servers_.requires_encryption());
  response.set_proof(MasterProof(secret_, pending.nonce, pending.challenge, server));
  response.mutable_epoch()->set_number(store_.epoch().number);
  response.mutable_epoch()->set_nonce(store_.epoch().nonce);
  return response;
}

Status Registration::Authenticate(const proto::RegisterCompleteRequest& request) {
  const ServerId id(request.server());
  const Incarnation incarnation(request.incarnation());
  const auto pending = pending_.find(id);
  if (pending == pending_.end()) {
    return Fail(Error(Code::kPermissionDenied, "chunkserver " + ToString(id) + " answers a challenge that was not given")
                    .WithNextStep("begin the registration again"));
  }
  const Pending challenge = std::move(pending->second);
  pending_.erase(pending);
  if (!VerifyChunkserverProof(secret_, challenge.challenge, challenge.nonce, id, incarnation, request.proof())) {
    return Fail(Error(Code::kPermissionDenied, "chunkserver " + ToString(id) + " does not know the cluster's secret")
                    .WithNextStep("copy the master's cluster secret to the chunkserver"));
  }
  if (!incarnation || request.host().empty() || request.port() == 0 || request.port() > 65535) {
    return Fail(Code::kInvalidArgument, "a registration needs an incarnation and an advertised address");
  }
  return {};
}

std::optional<Endpoint> Registration::OldAddress(ServerId server, const Endpoint& now) const {
  std::optional<Endpoint> old;
  if (const Server* registered = servers_.Find(server)) {
    if (servers_.LivenessOf(*registered) == Liveness::kLive) old = registered->endpoint;
  } else if (const auto row = known_.all().find(server); row != known_.all().end()) {
    old = Endpoint(row->second.hop().host(), static_cast<uint16_t>(row->second.hop().port()));
  }
  return old == now ? std::nullopt : old;
}

Task<Registration::Probe> Registration::ProbeAt(Endpoint at, ServerId server, Incarnation newcomer) {
  Probe probe;
  probe.at = at;
  Channel channel(env_, std::move(at));
  const auto hello = co_await channel.Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), kProbeTimeout);
  if (hello ? hello->server() != server.value : IsConnectionRefused(hello.error())) {
    probe.found = Probe::Found::kNobody;
  } else if (hello && hello->incarnation() != newcomer.value) {  // the same boot may be one process with two addresses
    probe.found = Probe::Found::kAnotherProcess;
  }
  co_return probe;
}

Status Registration::CheckUnique(ServerId server, const Endpoint& endpoint, const Probe& probe) {
  const std::optional<Endpoint> old = OldAddress(server, endpoint);
  if (!old || PICKET_MUTANT(register_duplicate)) return {};
  const Probe::Found found = probe.at == *old ? probe.found : Probe::Found::kUnknown;
  const auto duplicate = duplicates_.find(server);
  const bool seen_before = duplicate != duplicates_.end() && duplicate->second == endpoint;
  if (found == Probe::Found::kNobody && !seen_before) return {};
  const bool registered = servers_.Find(server) != nullptr;
  // An original that is running registers soon after this master's start.
  if (!registered && found != Probe::Found::kAnotherProcess && env_.Now() >= servers_.complete_by()) return {};

  const std::string_view state = found == Probe::Found::kAnotherProcess ? "is running"
                                 : registered ? "has sent a heartbeat within suspect_after"
                                              : "may not have found the restarted master yet";
  Error error(Code::kConflict, fmt::format("chunkserver {} cannot register at {}: the chunkserver with that id at {} {}",
                                           ToString(server), endpoint.ToString(), old->ToString(), state));
  if (found == Probe::Found::kAnotherProcess && !seen_before) {
    duplicates_[server] = endpoint;
    PICKET_LOG(env_, kWarning, "{}: two processes use copies of one directory", error.message);
  }
  return Fail(std::move(error).WithNextStep(
      "if this directory is a copy, stop this process and make a new directory with 'picket-chunkserver init'; if the "
      "server has moved, stop the old process, and this one is admitted after suspect_after"));
}

Result<proto::RegisterCompleteResponse> Registration::Complete(const proto::RegisterCompleteRequest& request,
                                                               const Probe& probe) {
  const ServerId id(request.server());
  const Incarnation incarnation(request.incarnation());

  const SeenMark seen = MarkIn(request);
  const Endpoint endpoint(request.host(), static_cast<uint16_t>(request.port()));
  PICKET_TRY(history_.Judge(id, endpoint, seen));
  const Server* known = servers_.Find(id);
  if (known != nullptr && incarnation < known->incarnation) {
    return Fail(Error(Code::kConflict, "chunkserver " + ToString(id) + " registers with boot " +
                                           std::to_string(incarnation.value) + ", but boot " +
                                           std::to_string(known->incarnation.value) + " of it has registered")
                    .WithTokens(incarnation.value, known->incarnation.value)
                    .WithNextStep("two processes use copies of one directory: stop the older one. If there is one process, "
                                  "bring back the data directory that it ran on last; if that is lost, restart the master"));
  }
  // A boot counter is durable before the first registration: two of the same boot are two processes.
  if (known != nullptr && incarnation == known->incarnation && endpoint != known->endpoint &&
      servers_.LivenessOf(*known) == Liveness::kLive) {
    return Fail(Error(Code::kConflict, "chunkserver " + ToString(id) + " registers from " + endpoint.ToString() +
                                           " while the same boot of it lives at " + known->endpoint.ToString())
                    .WithNextStep("two processes use copies of one directory: stop one of them"));
  }
  PICKET_TRY(CheckUnique(id, endpoint, probe));
  if ((known == nullptr || known->forgotten) && servers_.full()) {
    return Fail(Code::kUnavailable, "this master has " + std::to_string(ServerTable::kMaxServers) +
                                        " chunkservers, which is its limit");
  }

  Server server;
  server.id = id;
  server.incarnation = incarnation;
  server.endpoint = endpoint;
  server.rack = request.rack();
  server.software = request.software();
  server.epoch_mark = seen.epoch.number;
  server.space = request.space();
  server.security = request.security();
  server.takes_large_puts = request.takes_large_puts();
  const uint64_t session = servers_.Register(std::move(server)).session;
  if (const auto duplicate = duplicates_.find(id); duplicate != duplicates_.end() && duplicate->second == endpoint) {
    duplicates_.erase(duplicate);
  }
  leases_.ServerRestarted(id, incarnation);
  history_.NoteRegistration(id);
  PICKET_LOG(env_, kInfo, "chunkserver {} at {}:{} registered: boot {}, rack '{}', {} replicas, {} of {} bytes free",
             ToString(id), request.host(), request.port(), incarnation.value, request.rack(),
             request.space().replica_count(), request.space().free_bytes(), request.space().total_bytes());

  proto::RegisterCompleteResponse response;
  response.mutable_epoch()->set_number(store_.epoch().number);
  response.mutable_epoch()->set_nonce(store_.epoch().nonce);
  response.set_timeline(store_.activations().back().timeline());
  response.set_revision(store_.durable_revision());
  response.set_security(serving_.SecurityFor(request.security()));
  response.set_session(session);
  response.set_standby_session(standby_session_(id));
  response.set_heartbeat_ms(heartbeat_ms_);
  response.set_wall_ns(env_.WallNanos());
  store_.age_clock().Read(response.mutable_ages());
  *response.mutable_keys() = keys_.Ring();
  for (const std::string& standby : serving_.standbys()) response.add_standbys(standby);
  return response;
}

}  // namespace picket
