#include "bench/fleet/fleet.h"

#include "common/base/replica_digest.h"
#include "common/identity/server_proof.h"
#include "master/chunks/state/location_map.h"
#include "proto/disks.pb.h"
#include "proto/scrub.pb.h"

namespace picket::bench {
namespace {

template <class Response>
Task<Result<Response>> Done(Response response) {
  co_return response;
}

constexpr Incarnation kBoot{1};

}  // namespace

Fleet::Fleet(Env& env, Shape shape, ClusterSecret secret, MasterList masters)
    : env_(env), shape_(shape), secret_(std::move(secret)), orders_(env), servers_(shape.servers) {
  for (uint64_t i = 0; i < servers_.size(); ++i) {
    servers_[i].index = i;
    servers_[i].master = std::make_unique<MasterChannel>(env, masters);
  }
}

Status Fleet::Start(uint64_t absent) {
  servers_.resize(servers_.size() - absent);
  ServeOrders();
  PICKET_TRY(orders_.Start(Endpoint("127.0.0.1", 0)));
  for (Server& server : servers_) env_.Spawn(Live(this, &server));
  return {};
}

void Fleet::ReportTo(const Endpoint& standby) {
  for (const Server& server : servers_) env_.Spawn(KeepStandbyInformed(this, server.index, standby));
}

void Fleet::ExpectTakeover() {
  for (Server& server : servers_) server.reported = false;
  reported_ = replicas_ = 0;
}

// Ends when the standby refuses, as it does once it has taken over.
Task<> Fleet::KeepStandbyInformed(Fleet* self, uint64_t index, Endpoint standby) {
  Channel channel(self->env_, std::move(standby));
  const Shape& shape = self->shape_;
  bool listed = false;
  proto::StandbyReportRequest report;
  for (uint64_t sequence = 0, number = shape.Next(index, 0);; ++sequence) {
    report.Clear();
    report.mutable_hop()->set_server(IdOf(index).value);
    report.mutable_hop()->set_host("127.0.0.1");
    report.mutable_hop()->set_port(self->orders_.port());
    report.mutable_hop()->set_incarnation(kBoot.value);
    report.set_session(1);
    report.set_sequence(sequence);
    for (; number <= shape.last() && report.replicas_size() < int{kPageReplicas}; number = shape.Next(index, number)) {
      proto::ReplicaReport* const told = report.add_replicas();
      self->Describe(number, told);
      self->servers_[index].standby_digest += ReplicaDigest(ChunkId(told->chunk()), FromReport({}, 0, *told), told->length());
    }
    report.set_last_page(!listed && number > shape.last());
    std::string message = report.SerializeAsString();
    Payload proof(Buffer::Copy(ServerProof(self->secret_, proto::STANDBY_REPORT, message)));
    const auto taken = co_await channel.Call(proto::STANDBY_REPORT, std::move(message), std::move(proof), kCallTimeout);
    if (!taken) co_return;
    if (number <= shape.last()) continue;
    if (!std::exchange(listed, true)) ++self->reported_to_standby_;
    co_await self->env_.Sleep(1s);
  }
}

void Fleet::ServeOrders() {
  orders_.Handle<proto::CREATE_REPLICA>([this](auto, Mono) {
    proto::CreateReplicaResponse created;
    created.set_instance((uint64_t{1} << 40) + ++instances_);
    created.set_incarnation(kBoot.value);
    return Done(std::move(created));
  });
  orders_.Handle<proto::GRANT_LEASE>([](auto, Mono) { return Done(proto::GrantLeaseResponse()); });
  orders_.Handle<proto::DELETE_REPLICA>([](auto, Mono) { return Done(proto::DeleteReplicaResponse()); });
  orders_.Handle<proto::SCRUB_REPLICAS>([](auto, Mono) { return Done(proto::ScrubReplicasResponse()); });
  orders_.Handle<proto::MANAGE_DISKS, ServerKind::kChunkserver>(
      [](auto, Mono) { return Done(proto::ManageDisksResponse()); });
}

template <class Response, class Request>
Task<Result<Response>> Fleet::Tell(Server* server, proto::Method method, const Request& request) {
  std::string message = request.SerializeAsString();
  Payload proof(Buffer::Copy(ServerProof(secret_, method, message)));
  auto reply = co_await server->master->Call(method, std::move(message), std::move(proof), kCallTimeout);
  if (!reply) co_return Fail(std::move(reply).error());
  Response response;
  if (!response.ParseFromString(reply->body)) co_return Fail(Code::kCorrupt, "the master's answer does not parse");
  co_return response;
}

proto::Space Fleet::SpaceOf() const {
  proto::Space space;
  space.set_replica_count(shape_.chunks * shape_.replication / shape_.servers);
  space.set_replica_bytes(space.replica_count() * Shape::kChunkSize);
  space.set_total_bytes(space.replica_bytes() * 2 + (uint64_t{1} << 40));
  space.set_free_bytes(space.total_bytes() - space.replica_bytes());
  return space;
}

void Fleet::Describe(uint64_t number, proto::ReplicaReport* out) const {
  out->set_chunk(Shape::Chunk(number).value);
  out->set_version(Shape::kVersion.value);
  out->set_generation(Shape::kGeneration.value);
  out->set_state(proto::SEALED);
  out->set_length(shape_.LengthOf(number));
  out->set_digest(Shape::Digest());
  out->set_instance(number);
  out->set_clean(true);
  out->set_sealed_generation(Shape::kGeneration.value);
}

// ---- a server's life -------------------------------------------------------------------------------

Task<> Fleet::Live(Fleet* self, Server* server) {
  for (;;) {
    Status alive = co_await self->Register(server);
    if (alive) alive = co_await self->Report(server);
    while (alive) {
      const auto tenth = static_cast<uint64_t>(server->period.count()) / 10;
      co_await self->env_.Sleep(server->period - Nanos(static_cast<int64_t>(self->env_.Random() % (tenth + 1))));
      alive = co_await self->Beat(server);
    }
    self->complaint_ = alive.error().ToString();
    ++self->beats_.failed;
    co_await self->env_.Sleep(500ms);
  }
}

Task<Status> Fleet::Register(Server* server) {
  const ServerId id = IdOf(server->index);
  proto::RegisterBeginRequest begin;
  begin.set_cluster(secret_.cluster);
  begin.set_server(id.value);
  begin.set_nonce(env_.RandomBytes(kNonceBytes));
  begin.set_protocol(1);
  auto challenge = co_await server->master->Call<proto::RegisterBeginResponse>(proto::REGISTER_BEGIN, begin, kCallTimeout);
  if (!challenge) co_return Fail(challenge.error());
  proto::RegisterCompleteRequest complete;
  complete.set_server(id.value);
  complete.set_incarnation(kBoot.value);
  complete.set_proof(ChunkserverProof(secret_, challenge->challenge(), begin.nonce(), id, kBoot));
  complete.set_host("127.0.0.1");
  complete.set_port(orders_.port());
  complete.set_rack("rack-" + std::to_string(server->index % 40));
  complete.set_software(PICKET_VERSION);
  *complete.mutable_space() = SpaceOf();
  auto registered =
      co_await server->master->Call<proto::RegisterCompleteResponse>(proto::REGISTER_COMPLETE, complete, kCallTimeout);
  if (!registered) co_return Fail(registered.error());
  server->session = registered->session();
  server->period = std::chrono::milliseconds(registered->heartbeat_ms());
  server->beat = 0;
  server->may_confirm = registered->standby_session() != 0;
  ++registered_;
  co_return Status();
}

Task<Result<proto::ChunkReportResponse>> Fleet::Deliver(Server* server, const proto::ChunkReportRequest* page) {
  for (int attempt = 1;; ++attempt) {
    auto taken = co_await Tell<proto::ChunkReportResponse>(server, proto::CHUNK_REPORT, *page);
    if (taken) co_return taken;
    if (taken.error().code == Code::kWaitingFor) {  // others report first
      const auto pause = static_cast<uint64_t>(taken.error().retry_after_ms);
      co_await env_.Sleep(std::chrono::milliseconds(pause / 2 + env_.Random() % (pause + 1)));
      attempt = 0;
    } else if (attempt == kPageAttempts || !IsRetryable(taken.error().code)) {
      co_return taken;
    }
  }
}

// A real server walks its replicas for the digest, on its own machine. Here that would share the master's cores.
Task<Result<bool>> Fleet::Confirm(Server* server) {
  proto::ChunkReportRequest report;
  report.set_server(IdOf(server->index).value);
  report.set_session(server->session);
  report.set_last(true);
  report.set_omitted_digest(server->standby_digest);
  const auto taken = co_await Deliver(server, &report);
  if (!taken) co_return Fail(taken.error());
  co_return !taken->unconfirmed();
}

Task<Status> Fleet::Report(Server* server) {
  const uint64_t first_page = server->may_confirm ? 1 : 0;
  if (server->may_confirm) {
    const auto confirmed = co_await Confirm(server);
    if (!confirmed) co_return Fail(confirmed.error());
    if (*confirmed && !std::exchange(server->reported, true)) ++reported_;
    if (*confirmed) co_return Status();
  }
  uint64_t number = shape_.Next(server->index, 0);
  proto::ChunkReportRequest report;  // its memory serves every page
  for (uint64_t page = first_page; number <= shape_.last() || page == first_page; ++page) {
    report.Clear();
    report.set_server(IdOf(server->index).value);
    report.set_session(server->session);
    report.set_page(page);
    const size_t most = page == 0 ? kFirstPageReplicas : kPageReplicas;
    while (number <= shape_.last() && static_cast<size_t>(report.replicas_size()) < most) {
      Describe(number, report.add_replicas());
      number = shape_.Next(server->index, number);
    }
    report.set_last(number > shape_.last());
    if (const auto taken = co_await Deliver(server, &report); !taken) co_return Fail(taken.error());
    replicas_ += static_cast<uint64_t>(report.replicas_size());
  }
  if (!std::exchange(server->reported, true)) ++reported_;
  co_return Status();
}

Task<Status> Fleet::Beat(Server* server) {
  proto::HeartbeatRequest beat;
  beat.set_server(IdOf(server->index).value);
  beat.set_session(server->session);
  beat.set_beat(++server->beat);
  *beat.mutable_space() = SpaceOf();
  uint64_t number = env_.Random() % shape_.last();
  for (uint64_t told = 0; told < kChangesPerBeat; ++told) {
    number = shape_.Next(server->index, number);
    if (number <= shape_.last()) Describe(number, beat.add_changed());
  }
  const Mono sent = env_.Now();
  auto answer = co_await Tell<proto::HeartbeatResponse>(server, proto::HEARTBEAT, beat);
  if (!answer) co_return Fail(answer.error());
  const Nanos took = env_.Now() - sent;
  beats_.answered_us.push_back(std::chrono::duration<double, std::micro>(took).count());
  if (took > server->period) ++beats_.late;
  co_return Status();
}

}  // namespace picket::bench
