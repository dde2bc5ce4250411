#include "client/core/session/peer_table.h"

#include <algorithm>

namespace picket {

PeerTable::Peer& PeerTable::At(ServerId server, Mono now) {
  if (peers_.size() >= kMaxServers && !peers_.contains(server)) {
    const auto worth = [](const auto& entry) { return std::pair(entry.second.outstanding(), entry.second.updated); };
    const auto oldest = std::ranges::min_element(peers_, {}, worth);
    if (oldest->second.outstanding() == 0) peers_.erase(oldest);
  }
  Peer& peer = peers_[server];
  peer.updated = now;
  return peer;
}

const PeerTable::Peer& PeerTable::Find(ServerId server) const {
  static constexpr Peer kUnknown{};
  const auto found = peers_.find(server);
  return found == peers_.end() ? kUnknown : found->second;
}

std::vector<ReplicaPlace> PeerTable::Order(const std::vector<ReplicaPlace>& replicas, ServerId preferred,
                                           uint64_t spread, Mono now) const {
  std::vector<ReplicaPlace> order;
  order.reserve(replicas.size());
  for (int rank = 0; order.size() < replicas.size(); ++rank) {
    for (size_t i = 0; i < replicas.size(); ++i) {
      const ReplicaPlace& replica = replicas[(i + (spread % replicas.size())) % replicas.size()];
      const bool last = replica.last_choice || Failed(replica.server, now);
      if (rank == (last ? 2 : 0) + (replica.server == preferred ? 0 : 1)) order.push_back(replica);
    }
  }
  return order;
}

void PeerTable::NoteUnreachable(ServerId server, Mono now, std::optional<uint64_t> incarnation) {
  Peer& peer = At(server, now);
  peer.unreachable_until = now + peer_policy::kUnreachableFor;
  peer.incarnation = incarnation;
}

bool PeerTable::UnreachableAfter(ServerId server, Mono after, Mono now) const {
  return Find(server).unreachable_until > std::max(now, after + peer_policy::kUnreachableFor);
}

std::vector<std::pair<ServerId, uint64_t>> PeerTable::UnreachableIncarnations(Mono now) const {
  std::vector<std::pair<ServerId, uint64_t>> servers;
  for (const auto& [server, peer] : peers_) {
    const std::optional<uint64_t> incarnation = peer.incarnation;
    if (incarnation && now < peer.unreachable_until) servers.emplace_back(server, *incarnation);
  }
  return servers;
}

void PeerTable::Smoothed::Add(Nanos sample, Mono now) {
  value = Known(now) ? value + ((sample - value) / 4) : sample;
  known_until = now + peer_policy::kMemory;
}

Nanos PeerTable::Queue::Predict(Nanos usual, Mono now) const {
  return reads == 0 ? usual : std::max(usual, now - head_since) * static_cast<int64_t>(reads + 1);
}

void PeerTable::Queue::Push(Mono now) {
  if (reads++ == 0) head_since = now;
}

void PeerTable::Queue::Pop(bool served, Mono now) {
  --reads;
  const Nanos took = now - head_since;
  // A read that was not completed only shows that it takes longer than this.
  if (!served && took <= std::max(service_time.value, peer_policy::kWorthChanging)) return;
  service_time.Add(took, now);
  head_since = now;
}

void PeerTable::Began(ServerId server, bool large, Mono now) {
  At(server, now).queue(large).Push(now);
  if (large) all_.Push(now);
}

bool PeerTable::Abandon(ServerId server) {
  Peer& peer = peers_.at(server);
  return ++peer.abandoned == peer.outstanding();
}

void PeerTable::Ended(ServerId server, bool large, Outcome outcome, Mono now) {
  Peer& peer = peers_.at(server);
  if (outcome.abandoned) --peer.abandoned;
  peer.queue(large).Pop(outcome.served, now);
  if (large) all_.Pop(outcome.served, now);
}

std::optional<Nanos> PeerTable::Predicted(ServerId server, bool large, Mono now) const {
  const Queue& queue = Find(server).queue(large);
  return queue.service_time.Known(now) ? std::optional(queue.Predict(queue.service_time.value, now)) : std::nullopt;
}

Nanos PeerTable::Expected(ServerId server, Mono now) const {
  // A server of unknown speed readily gets one read, and few more until it has answered.
  constexpr int kUnmeasuredFactor = 8;
  const Queue& queue = Find(server).large;
  const Nanos guess = all_.service_time.value * (queue.reads == 0 ? 1 : kUnmeasuredFactor);
  return queue.Predict(queue.service_time.Known(now) ? queue.service_time.value : guess, now);
}

std::optional<Nanos> PeerTable::Quickest(const std::vector<ReplicaPlace>& replicas, bool large, Mono now) const {
  std::optional<Nanos> quickest;
  for (const ReplicaPlace& replica : replicas) {
    const Smoothed& latency = Find(replica.server).queue(large).latency;
    if (latency.Known(now)) quickest = std::min(quickest.value_or(latency.value), latency.value);
  }
  return quickest;
}

std::vector<ServerId> PeerTable::Slow(const std::vector<ReplicaPlace>& replicas, bool large, Mono now, int cost) const {
  const Nanos quickest = Quickest(replicas, large, now).value_or(0ns);
  const Nanos limit = std::max(quickest * peer_policy::kMuchSlower, quickest + peer_policy::kLatencyNoise);
  std::vector<ServerId> slow;
  for (const ReplicaPlace& replica : replicas) {
    const Smoothed& latency = Find(replica.server).queue(large).latency;
    if (latency.Known(now) && latency.value / cost >= limit) slow.push_back(replica.server);
  }
  return slow;
}

void WriteExclusions::Add(ServerId server, Mono now) {
  PeerTable::Peer& peer = peers_.At(server, now);
  peer.excluded_until = now + peer_policy::kMemory;
  peer.write_failure = ++peers_.write_failures_;
}

std::vector<ServerId> WriteExclusions::All(Mono now) const {
  std::vector<ServerId> servers;
  for (const auto& [server, peer] : peers_.peers_) {
    if (Applies(peer, now)) servers.push_back(server);
  }
  return servers;
}

}  // namespace picket
