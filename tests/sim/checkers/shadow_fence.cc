#include "tests/sim/checkers/shadow_fence.h"

#include <fmt/format.h>

#include <algorithm>

namespace picket::sim {
namespace {

bool IsMutation(proto::Method method) {
  return method == proto::WRITE_PACKET || method == proto::APPEND_RECORD || method == proto::APPEND_RECORDS ||
         method == proto::SEAL || method == proto::PUT_CHUNK;
}

}  // namespace

void ShadowFence::OnEvent(const ProtocolEvent& e) {
  using Kind = ProtocolEvent::Kind;
  const bool raised = e.kind == Kind::kMarkRaised || e.kind == Kind::kReplicaCreated;
  if (!raised && e.kind != Kind::kReplicaSealed && e.kind != Kind::kReplicaDeleted) return;
  Server& server = servers_[e.server];
  Replica& replica = server.replicas[e.chunk];
  replica.mark = std::max(replica.mark, e.version);
  if (raised) {
    replica.generation = std::max(replica.generation, e.generation);
    replica.gone = false;
    replica.sealed = Version();
    server.epoch = std::max(server.epoch, e.version.epoch());
  }
  if (e.kind == Kind::kReplicaSealed) replica.sealed = e.version;
  if (e.kind == Kind::kReplicaDeleted) replica.gone = true;
}

void ShadowFence::OnRequest(ServerId server, const RequestFacts& request) {
  if (request.method != proto::DELETE_REPLICA) return;
  servers_[server].replicas[request.chunk].deletes.insert(request.version);
}

void ShadowFence::OnBoot(ServerId server, Incarnation incarnation) {
  Incarnation& boot = servers_[server].boot;
  boot = std::max(boot, incarnation);
}

std::optional<std::string> ShadowFence::MustRefuse(ServerId id, const RequestFacts& r) const {
  const auto server = servers_.find(id);
  if (server == servers_.end()) return std::nullopt;
  const Server& s = server->second;
  if (r.target < s.boot) return fmt::format("meant for boot {}, the server is in {}", r.target.value, s.boot.value);
  if (r.epoch != 0 && r.epoch < s.epoch) return fmt::format("of epoch {}, after {}", r.epoch, s.epoch);
  const auto found = s.replicas.find(r.chunk);
  if (found == s.replicas.end()) return std::nullopt;
  const Replica& replica = found->second;
  const std::string mark = "the mark is " + replica.mark.ToString();
  switch (r.method) {
    case proto::REVOKE_LEASE:
      return std::nullopt;  // of a lease that is gone: answered alike
    case proto::DELETE_REPLICA: {
      // Gone already is success, and a genuine order may just be about to be obeyed.
      const bool ordered = !replica.deletes.empty() && *replica.deletes.rbegin() >= replica.mark;
      if (replica.gone || ordered || r.version >= replica.mark) return std::nullopt;
      return "a deletion at version " + r.version.ToString() + ", " + mark;
    }
    default: break;
  }
  if (r.version < replica.mark) return "version " + r.version.ToString() + ", " + mark;
  if (r.from && r.version > replica.mark && r.method == proto::ADVANCE_VERSION && r.from < replica.mark) {
    return "from version " + r.from.ToString() + ", " + mark;
  }
  if (r.generation && r.generation < replica.generation) {
    return "session " + r.generation.ToString() + ", after " + replica.generation.ToString();
  }
  if (IsMutation(r.method)) {
    if (replica.gone) return "the replica was deleted";
    if (replica.sealed == r.version && r.method != proto::SEAL) return "sealed at version " + r.version.ToString();
  }
  return std::nullopt;
}

std::optional<std::string> ShadowFence::FalseRefusal(ServerId id, const RequestFacts& r, const Error& error) const {
  if (r.method != proto::ADVANCE_VERSION || error.code != Code::kStaleVersion) return std::nullopt;
  const auto server = servers_.find(id);
  if (server == servers_.end()) return std::nullopt;
  const auto replica = server->second.replicas.find(r.chunk);
  // A mark that is there was raised by this very order: it is answered again (F2).
  if (replica == server->second.replicas.end() || replica->second.mark != r.version) return std::nullopt;
  if (r.epoch < server->second.epoch || replica->second.generation != r.generation) return std::nullopt;
  return "the mark is the order's own: " + r.version.ToString();
}

}  // namespace picket::sim
