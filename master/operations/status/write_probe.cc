#include "master/operations/status/write_probe.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/identity/server_proof.h"
#include "common/rpc/client.h"
#include "common/rpc/hop.h"

namespace picket {

const Server* WriteProbe::Working(ServerId id) const {
  const Server* server = in_.servers.Find(id);
  if (server == nullptr || in_.servers.DutyOf(id) != Duty::kInService) return nullptr;
  return in_.servers.LivenessOf(*server) == Liveness::kLive ? server : nullptr;
}

bool WriteProbe::TakesProbes(ServerId id) const {
  const auto state = states_.find(id);
  return state != states_.end() && state->second.answered && Working(id) != nullptr;
}

// A disk that is known to be full or unusable reports no free space, and fails other checks.
bool WriteProbe::TakesTestChunk(ServerId id) const {
  return TakesProbes(id) && in_.serving.Check() && in_.servers.Find(id)->free_for_replicas() >= in_.chunk_size;
}

bool WriteProbe::IsSteadySince(ServerId id, Mono since) const {
  return TakesProbes(id) && states_.at(id).disturbed < since;
}

void WriteProbe::WatchServers() {
  const Mono now = env_.Now();
  std::erase_if(states_, [this](const auto& entry) { return !entry.second.asking && Working(entry.first) == nullptr; });
  for (const auto& [id, server] : in_.servers.all()) {
    if (Working(id) != nullptr) {
      states_.try_emplace(id, State{server.incarnation, Mono::min(), now, now + in_.interval, id});
    }
    const auto known = states_.find(id);
    if (known == states_.end()) continue;
    State& state = known->second;
    const bool restarted = std::exchange(state.incarnation, server.incarnation) != server.incarnation;
    const bool stalled = now - server.heard > in_.heartbeat + kStall && !PICKET_MUTANT(probe_excuses_stall);
    if (restarted || stalled) state.disturbed = now;
  }
}

void WriteProbe::Review(ServerId id, State* state) const {
  if (!TakesTestChunk(id)) {
    state->failures.erase(id);
    state->written = false;
  }
  std::erase_if(state->failures, [&](const auto& entry) {
    const Failure& failure = entry.second;
    if (failure.counts && !PICKET_MUTANT(probe_keeps_failures)) return Working(failure.other_end) == nullptr;
    return !IsSteadySince(id, failure.first) || !IsSteadySince(failure.other_end, failure.first);
  });
  for (auto& [key, failure] : state->failures) {
    const Mono heard = std::min(in_.servers.Find(id)->heard, in_.servers.Find(failure.other_end)->heard);
    if (failure.repeated && heard > *failure.repeated) failure.counts = true;
  }
}

void WriteProbe::Advance() {
  const Mono now = env_.Now();
  std::erase_if(suspects_, [now](const auto& entry) { return now >= entry.second; });
  WatchServers();
  std::vector<std::pair<Mono, ServerId>> due;
  for (auto& [id, state] : states_) {
    Review(id, &state);
    if (!state.asking && state.links_due <= now) due.emplace_back(state.links_due, id);
  }
  std::ranges::sort(due);
  due.resize(std::min(due.size(), kMaxAtOnce - asking_));
  for (const auto& [since, id] : due) {
    states_.at(id).asking = true;
    ++asking_;
    env_.Spawn(Probe(id));
  }
}

void WriteProbe::Suspect(ServerId id) {
  auto next = states_.find(id);
  if (next == states_.end() || suspects_.size() >= kMaxSuspects) return;
  if (!suspects_.try_emplace(id, env_.Now() + in_.interval).second) return;
  next->second.write_due = Mono::min();
  for (size_t i = 0; i <= kPeers; ++i) {
    next->second.links_due = Mono::min();
    if (++next == states_.end()) next = states_.begin();
  }
}

std::vector<proto::Hop> WriteProbe::ChoosePeers(ServerId id, State* state) const {
  std::vector<proto::Hop> peers;
  const auto add = [&](ServerId peer) {
    if (peer == id || !TakesProbes(peer) || std::ranges::count(peers, peer.value, &proto::Hop::server) > 0) return;
    peers.push_back(in_.servers.HopOf(*in_.servers.Find(peer)));
  };
  for (const auto& [peer, failure] : state->failures) add(peer);
  const size_t wanted = peers.size() + kPeers;
  for (const auto& [suspect, until] : suspects_) add(suspect);
  for (size_t i = 0; i < states_.size() && peers.size() < wanted; ++i) {
    const auto next = states_.upper_bound(state->last_peer);
    state->last_peer = (next == states_.end() ? states_.begin() : next)->first;
    add(state->last_peer);
  }
  return peers;
}

// Always the next server, because a pipeline's connections are kept.
std::optional<proto::Hop> WriteProbe::ChooseSecond(ServerId id) const {
  const auto next = states_.upper_bound(id);
  const ServerId second = (next == states_.end() ? states_.begin() : next)->first;
  if (second == id || !TakesTestChunk(second) || states_.at(id).failures.contains(second)) return std::nullopt;
  return in_.servers.HopOf(*in_.servers.Find(second));
}

Task<> WriteProbe::Probe(ServerId id) {
  State* const state = &states_.at(id);
  const Mono begun = env_.Now();
  const bool takes_probes = state->answered.has_value();
  state->links_due = begun + in_.interval;
  const bool answered = co_await TryLinks(id, state);
  if (answered) state->answered = begun;
  if (answered && state->write_due <= begun && TakesTestChunk(id)) {
    state->write_due = begun + in_.interval;
    co_await TryChunk(id, state);
  }
  // A lost answer is made up for. So is the first probe, whose peers were not yet known to take probes.
  if (answered != takes_probes) state->links_due = env_.Now();
  state->asking = false;
  --asking_;
}

// On a connection of its own, so that a probe that hangs holds up no command.
Task<bool> WriteProbe::TryLinks(ServerId id, State* state) {
  proto::ProbeLinksRequest request;
  request.set_server(id.value);
  for (proto::Hop& peer : ChoosePeers(id, state)) *request.add_peers() = std::move(peer);
  std::string body = request.SerializeAsString();
  Payload proof(Buffer::Copy(ServerProof(in_.secret, proto::PROBE_LINKS, body)));
  Channel channel(env_, in_.servers.Find(id)->endpoint);
  const Mono begun = env_.Now();
  const auto reply = co_await channel.Call(proto::PROBE_LINKS, std::move(body), std::move(proof), kTimeout);
  proto::ProbeLinksResponse response;
  if (!reply || !response.ParseFromString(reply->body) || response.peer_failures_size() != request.peers_size())
    co_return false;
  for (int i = 0; i < request.peers_size(); ++i) {
    const ServerId peer(request.peers(i).server());
    if (response.peer_failures(i).empty()) {
      state->failures.erase(peer);
    } else if (state->failures.contains(peer) || state->failures.size() < kPeers) {
      NoteFailure(state, peer, peer, begun,
                  fmt::format("send data to chunkserver {}: {}", EndpointOf(request.peers(i)).ToString(),
                              response.peer_failures(i)));
    }
  }
  co_return true;
}

Task<> WriteProbe::TryChunk(ServerId id, State* state) {
  const Mono begun = env_.Now();
  TestChunk chunk(env_, in_.orders, in_.keys);
  const Status tried = co_await chunk.Try(in_.servers.HopOf(*in_.servers.Find(id)), ChooseSecond(id));
  state->written = tried.has_value();
  if (tried || PICKET_MUTANT(verdict_test_chunk)) {
    state->failures.erase(id);
  } else if (const ServerId blamed(tried.error().server); TakesProbes(blamed)) {
    state->write_due = begun;
    NoteFailure(state, id, blamed, begun, tried.error().message);
  }
}

void WriteProbe::NoteFailure(State* state, ServerId key, ServerId other_end, Mono begun,
                             const std::string& what) const {
  if (PICKET_MUTANT(verdict_write_probe)) return;
  const Mono now = env_.Now();
  state->links_due = now;
  Failure& failure = state->failures.try_emplace(key, Failure{what, other_end, begun, now}).first->second;
  failure.what = what;
  failure.other_end = other_end;
  if (!failure.repeated && in_.servers.Find(other_end)->heard > failure.first_ended) failure.repeated = now;
}

bool WriteProbe::AnsweredSince(ServerId id, Mono since) const {
  return TakesProbes(id) && states_.at(id).answered > since;
}

std::vector<std::string> WriteProbe::Findings() const {
  std::vector<std::string> findings;
  for (const auto& [id, state] : states_) {
    const Server* server = Working(id);
    for (const auto& [key, failure] : state.failures) {
      if (server == nullptr || !failure.counts || Working(failure.other_end) == nullptr) continue;
      if (key == id && !TakesTestChunk(id)) continue;
      findings.push_back(fmt::format("chunkserver {} cannot {}", server->endpoint.ToString(), failure.what));
    }
  }
  return findings;
}

size_t WriteProbe::CountPassed() const {
  return std::ranges::count_if(states_, [this](const auto& entry) {
    return entry.second.written && entry.second.failures.empty() && Working(entry.first) != nullptr;
  });
}

}  // namespace picket
