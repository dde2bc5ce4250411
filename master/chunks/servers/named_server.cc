#include "master/chunks/servers/named_server.h"

#include "common/base/mutation.h"

namespace picket {

const Server* FindNamed(const ServerTable& servers, const std::string& name) {
  const Server* found = nullptr;
  for (const auto& [id, server] : servers.all()) {
    if (server.forgotten) continue;
    if (name == ToString(id)) return &server;
    if (name == server.endpoint.ToString() && (found == nullptr || found->heard < server.heard)) found = &server;
  }
  return found;
}

ServerId FindKnown(const ServerTable& servers, const KnownServers& known, const std::string& name) {
  if (const Server* server = FindNamed(servers, name)) return server->id;
  ServerId gone;
  for (const auto& [id, row] : known.recorded()) {
    if (name == ToString(id)) return id;
    if (name != Endpoint(row.hop().host(), static_cast<uint16_t>(row.hop().port())).ToString()) continue;
    if (servers.DutyOf(id) != Duty::kLetGo || PICKET_MUTANT(named_in_service)) return id;
    gone = id;
  }
  return gone;
}

bool IsGone(const ServerTable& servers, const Server& server) {
  return server.forgotten ||
         (servers.DutyOf(server.id) == Duty::kLetGo && servers.LivenessOf(server) == Liveness::kDead);
}

std::map<ServerId, ServerId> FindReplaced(const ServerTable& servers, const KnownServers& known) {
  std::map<Endpoint, ServerId> live;
  for (const auto& [id, server] : servers.all()) {
    if (servers.LivenessOf(server) == Liveness::kLive) live[server.endpoint] = id;
  }
  std::map<ServerId, ServerId> replaced;
  for (const auto& [id, row] : known.recorded()) {
    const Duty duty = servers.DutyOf(id);
    if (servers.LivenessOf(id) == Liveness::kLive || (duty != Duty::kInService && duty != Duty::kMaintenance)) continue;
    const auto successor = live.find(Endpoint(row.hop().host(), static_cast<uint16_t>(row.hop().port())));
    if (successor != live.end()) replaced[id] = successor->second;
  }
  return replaced;
}

}  // namespace picket
