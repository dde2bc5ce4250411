#include "master/upkeep/gc/delete_orders.h"

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {

bool DeleteOrders::HasReported(const Replica& replica) const {
  const Server* server = servers_.Find(replica.server);
  return server != nullptr && servers_.LivenessOf(*server) == Liveness::kLive && replica.instance &&
         ((server->reported && replica.session == server->session) || PICKET_MUTANT(delete_after_report));
}

std::optional<Victim> DeleteOrders::Name(ChunkId chunk, const Replica& replica) const {
  if (!HasReported(replica)) return std::nullopt;
  return Victim{chunk, replica, servers_.Find(replica.server)->incarnation};
}

bool DeleteOrders::HasRoom(ServerId server) const {
  const auto orders = in_flight_at_.find(server);
  return orders == in_flight_at_.end() || orders->second < kMaxInFlightPerServer;
}

Task<bool> DeleteOrders::Room(ServerId server) {
  while (!HasRoom(server)) {
    const Nanos left = unanswered_since_.at(server) + kStalledAfter - env_.Now();
    if (left <= Nanos(0) && !PICKET_MUTANT(delete_skips_stalled)) co_return false;
    co_await ended_.WaitFor(left > Nanos(0) ? left : kStalledAfter);
  }
  co_return true;
}

bool DeleteOrders::StillThere(const Victim& victim) const {
  const std::optional<Replica> now = locations_.Find(victim.chunk, victim.replica.server);
  return now && now->instance == victim.replica.instance && now->session == victim.replica.session &&
         now->version == victim.replica.version;
}

void DeleteOrders::Start(const Victim& victim) {
  if (in_flight_.contains({victim.chunk, victim.replica.server})) return;
  servers_.NoteDeletion(victim.replica.server, victim.replica.length);
  env_.Spawn(Run(this, victim));
}

Task<> DeleteOrders::Run(DeleteOrders* self, Victim victim) {
  auto deleted = co_await self->Delete(victim, nullptr, nullptr);
  if (deleted) co_return;
  PICKET_LOG(self->env_, kInfo, "chunk {} on chunkserver {} was not deleted: {}", ToString(victim.chunk),
             ToString(victim.replica.server), deleted.error().ToString());
}

Task<Result<proto::DeleteReplicaResponse>> DeleteOrders::Send(Victim victim, FencedOrders* fenced, const Actor* actor) {
  // A change that is only staged may yet be taken back, by a full disk or a power cut; a deletion is not.
  if (!PICKET_MUTANT(delete_when_durable)) PICKET_CO_TRY(co_await store_.ReadBarrier());
  proto::DeleteReplicaRequest request;
  request.set_chunk(victim.chunk.value);
  request.set_version(victim.replica.version.value);
  request.set_instance(victim.replica.instance.value);
  if (fenced != nullptr) {
    co_return co_await fenced->Send<proto::DeleteReplicaResponse>(*actor, proto::DELETE_REPLICA, victim.replica.server,
                                                                  victim.incarnation, std::move(request), 10s);
  }
  co_return co_await orders_.Transmit<proto::DeleteReplicaResponse>(
      proto::DELETE_REPLICA, victim.replica.server, victim.incarnation, orders_.NewAttempt(), std::move(request), 10s);
}

Task<Status> DeleteOrders::Delete(Victim victim, FencedOrders* fenced, const Actor* actor) {
  PICKET_CO_TRY(safe_mode_.CheckDelete());
  const ServerId at = victim.replica.server;
  const std::pair key(victim.chunk, at);
  if (!StillThere(victim) || !in_flight_.insert(key).second) {
    co_return Fail(Code::kSuperseded, "its server reports another replica by now, or it is being deleted");
  }
  ++in_flight_at_[at];
  unanswered_since_.try_emplace(at, env_.Now());
  locations_.SetLeaving(victim.chunk, at, victim.replica.instance, Leaving::kOrdered);
  auto response = co_await Send(victim, fenced, actor);
  in_flight_.erase(key);
  --in_flight_at_[at];
  if (response || response.error().code != Code::kDeadlineExceeded) {
    unanswered_since_[at] = env_.Now();
    if (in_flight_at_[at] == 0) unanswered_since_.erase(at);
  }
  ended_.NotifyAll();
  if (response) {
    locations_.Remove(victim.chunk, at, victim.replica.instance);
    co_return Status();
  }
  // The fence's word that it is not that replica any more is final; anything else says nothing.
  const Code code = response.error().code;
  const bool refused = code == Code::kStaleVersion || code == Code::kConflict || code == Code::kStaleLock;
  locations_.SetLeaving(victim.chunk, at, victim.replica.instance, refused ? Leaving::kNo : Leaving::kUnanswered);
  co_return Fail(response.error());
}

}  // namespace picket
