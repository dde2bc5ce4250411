#include "master/chunks/servers/server_table.h"

#include <algorithm>
#include <set>

#include "common/base/mutation.h"
#include "common/identity/encryption_watch.h"
#include "common/obs/log.h"
#include "common/rpc/congestion.h"

namespace picket {

std::string_view LivenessName(Liveness liveness) {
  switch (liveness) {
    case Liveness::kLive: return "live";
    case Liveness::kSuspect: return "suspect";
    case Liveness::kDead: return "dead";
  }
  return "?";
}

std::string_view DutyName(Duty duty) {
  switch (duty) {
    case Duty::kInService: return "in service";
    case Duty::kLeaving: return "decommissioning";
    case Duty::kLetGo: return "decommissioned";
    case Duty::kMaintenance: return "maintenance";
  }
  return "?";
}

Server& ServerTable::Register(Server server) {
  server.session = ++last_session_;
  const Server* const before = Find(server.id);
  const bool again = before != nullptr && !before->reported && before->incarnation == server.incarnation;
  server.unreported_since = again ? before->unreported_since : env_.Now();
  Server& row = servers_[server.id];
  row = std::move(server);
  by_id_[row.id] = &row;
  JudgeEncryption(&row);
  for (auto& [id, other] : servers_) {
    if (other.endpoint == row.endpoint && !PICKET_MUTANT(displaced_is_dead)) other.displaced = true;
  }
  Contact(&row);
  changed_.NotifyAll();
  return row;
}

Server* ServerTable::Find(ServerId id) {
  const auto it = by_id_.find(id);
  return it == by_id_.end() ? nullptr : it->second;
}

const Server* ServerTable::Find(ServerId id) const { return const_cast<ServerTable*>(this)->Find(id); }

Server* ServerTable::FindSession(ServerId id, uint64_t session) {
  Server* server = Find(id);
  return server != nullptr && server->session == session && !server->forgotten && !server->must_report ? server
                                                                                                       : nullptr;
}

void ServerTable::Contact(Server* server) {
  const Mono now = env_.Now();
  if (now - last_contact_ >= options_.suspect_after && !PICKET_MUTANT(deaf_master)) hears_since_ = now;
  server->heard = last_contact_ = now;
  server->displaced = false;
}

Nanos ServerTable::SilenceOf(const Server& server) const {
  // Revoking a server's certificate ends its session, and it counts as dead from then on.
  // So does one that has reported the failure of its last disk, or whose address another has taken (I1060).
  const bool diskless = server.has_lost_all_disks() && !PICKET_MUTANT(diskless_is_dead);
  if (server.session == 0 || diskless || server.displaced) return env_.Now() - server.heard + options_.dead_after;
  // Registrations that lead to nothing are no sign of life.
  const bool useless = server.cannot_report() && !PICKET_MUTANT(unreported_is_silent);
  return env_.Now() - std::max(useless ? server.unreported_since : server.heard, hears_since_);
}

Nanos ServerTable::CongestionOf(const Server& server) const {
  return Congestion::Of(env_).Confirmed(server.endpoint, env_.Now());
}

std::string ListOfServers(const std::vector<ServerId>& servers) {
  std::string out;
  for (ServerId server : servers) out += (out.empty() ? "" : ", ") + ToString(server);
  return out;
}

proto::Hop Server::Address() const {
  proto::Hop hop;
  hop.set_server(id.value);
  hop.set_host(endpoint.host);
  hop.set_port(endpoint.port);
  return hop;
}

proto::Hop ServerTable::HopOf(const Server& server) const {
  proto::Hop hop = server.Address();
  hop.set_incarnation(server.incarnation.value);
  hop.set_congestion_ms(static_cast<uint32_t>(CongestionOf(server) / 1ms));
  return hop;
}

Liveness ServerTable::LivenessOf(const Server& server) const {
  const Nanos silent = SilenceOf(server);
  if (silent >= options_.dead_after) return Liveness::kDead;
  if (silent < options_.suspect_after) return Liveness::kLive;
  return silent >= options_.suspect_after + CongestionOf(server) ? Liveness::kSuspect : Liveness::kLive;
}

Liveness ServerTable::LivenessOf(ServerId id) const {
  const Server* server = Find(id);
  return server == nullptr ? Liveness::kDead : LivenessOf(*server);
}

bool ServerTable::IsOnlyDisplaced(const Server& server) const {
  return server.displaced && server.session != 0 && !server.has_lost_all_disks() &&
         env_.Now() - server.heard < options_.dead_after;
}

bool ServerTable::DeadFor(const Server& server, Nanos time) const {
  return SilenceOf(server) >= options_.dead_after + time;
}

bool ServerTable::IsUp(ServerId id, Incarnation incarnation) const {
  const Server* server = Find(id);
  return server != nullptr && server->incarnation == incarnation && LivenessOf(*server) != Liveness::kDead;
}

size_t ServerTable::live_count() const {
  return static_cast<size_t>(std::ranges::count_if(servers_, [&](const auto& s) {
    return LivenessOf(s.second) == Liveness::kLive && DutyOf(s.first) == Duty::kInService;
  }));
}

Duty ServerTable::DutyOf(ServerId id) const {
  const auto it = duties_.find(id);
  return it == duties_.end() ? Duty::kInService : it->second;
}

bool ServerTable::full() const {
  if (servers_.size() < kMaxServers) return false;
  const auto counted = std::ranges::count_if(servers_, [](const auto& s) { return !s.second.forgotten; });
  return static_cast<size_t>(counted) >= kMaxServers;
}

bool ServerTable::TakesReplicas(const Server& server) const {
  const bool in_service = DutyOf(server.id) == Duty::kInService || PICKET_MUTANT(place_in_service);
  return LivenessOf(server) == Liveness::kLive && in_service;
}

bool ServerTable::AnyFit(uint64_t bytes, const std::vector<ServerId>& exclude) const {
  return std::ranges::any_of(servers_, [&](const auto& s) {
    return RoomOf(s.second) >= bytes && TakesReplicas(s.second) && std::ranges::count(exclude, s.first) == 0;
  });
}

std::vector<PlacementCandidate> ServerTable::Candidates() const {
  // Small files are never open, and count by their rate.
  constexpr uint32_t kCreationsPerWrite = 64;
  std::vector<PlacementCandidate> out;
  out.reserve(servers_.size());
  for (const auto& [id, s] : servers_) {
    out.push_back(PlacementCandidate{id, s.rack, TakesReplicas(s), s.space.total_bytes(), RoomOf(s), s.recent_creations,
                                     IsSlow(s), s.endpoint.host,
                                     s.unencrypted ? "it has no encrypted disk, which is required" : s.no_room,
                                     writes_.Of(id) + s.recent_creations / kCreationsPerWrite, 0});
  }
  return out;
}

ClusterLayout ServerTable::Layout() const {
  size_t servers = 0;
  std::set<std::string_view> hosts, racks;
  const auto count = [&](ServerId id, std::string_view host, std::string_view rack) {
    if (DutyOf(id) == Duty::kLeaving || DutyOf(id) == Duty::kLetGo) return;
    if (PICKET_MUTANT(layout_counts_absent) && LivenessOf(id) != Liveness::kLive) return;
    ++servers;
    hosts.insert(host);
    racks.insert(rack);
  };
  for (const auto& [id, server] : servers_) {
    if (!server.forgotten) count(id, server.endpoint.host, server.rack);
  }
  for (const auto& [id, site] : recorded_sites_) {
    if (!servers_.contains(id)) count(id, site.host, site.rack);
  }
  return {.servers = servers, .hosts = hosts.size(), .racks = racks.size()};
}

void ServerTable::JudgeEncryption(Server* server) const {
  const auto usable = [](const auto& directory) { return IsEncrypted(directory) && !directory.locked(); };
  server->unencrypted = options_.requires_encryption && std::ranges::none_of(server->space.encryption(), usable);
}

void ServerTable::Heard(Server* server, const proto::Space& space) {
  Contact(server);
  writes_.Expire(env_.Now());
  // A disk that refused a replica because it was full has got room.
  if (space.free_bytes() / 2 > server->space.free_bytes() && !PICKET_MUTANT(room_ends_refusal)) server->refused.reset();
  server->space = space;
  JudgeEncryption(server);
  server->earlier_bytes_to_copy = std::exchange(server->bytes_to_copy, 0);
  server->bytes_to_delete = 0;
  server->recent_creations = server->recent_creations * 3 / 4;
}

void ServerTable::NoteRefusal(ServerId id, Code code) {
  Server* server = Find(id);
  if (server != nullptr && IsDiskFailure(code)) server->refused = env_.Now();
}

void ServerTable::ForgetOldRefusals() {
  constexpr Nanos kRetryAfter = 4s;  // well within the time for which a writer keeps asking
  for (auto& [id, server] : servers_) {
    if (server.refused && env_.Now() - *server.refused >= kRetryAfter) server.refused.reset();
  }
}

void ServerTable::NoteTimeout(ServerId id) {
  Server* server = Find(id);
  if (server == nullptr) return;
  if (env_.Now() >= server->last_timeout + kTimeoutSeries) server->first_timeout = env_.Now();
  server->last_timeout = env_.Now();
}

bool ServerTable::KeepsTimingOut(const Server& server) const {
  return env_.Now() < server.last_timeout + kTimeoutSeries &&
         server.last_timeout >= server.first_timeout + kTimeoutSeries;
}

void ServerTable::NoteSlow(ServerId id) {
  Server* server = Find(id);
  if (server == nullptr || PICKET_MUTANT(slow_noted)) return;
  if (!IsSlow(*server)) {
    env_.Reached("slow_server_noted");
    PICKET_LOG(env_, kWarning, "chunkserver {} is much slower than its peers: new chunks avoid it for a while",
               ToString(id));
  }
  server->slow = env_.Now();
}

uint64_t ServerTable::RoomOf(const Server& server) const {
  const bool lately = server.refused && env_.Now() - *server.refused < options_.dead_after;
  const bool refuses = lately && !PICKET_MUTANT(refusal_noted);
  return refuses ? 0 : server.free_for_replicas();
}

void ServerTable::SetArchiveReserve(ServerId id, uint64_t bytes) {
  if (Server* server = Find(id)) server->archive_reserve = bytes;
}

void ServerTable::NoteCreation(ServerId id) {
  if (Server* server = Find(id)) ++server->recent_creations;
}

void ServerTable::NoteCopy(ServerId id, uint64_t bytes) {
  if (Server* server = Find(id)) server->bytes_to_copy += bytes;
}

void ServerTable::NoteDeletion(ServerId id, uint64_t bytes) {
  if (Server* server = Find(id)) server->bytes_to_delete += bytes;
}

}  // namespace picket
