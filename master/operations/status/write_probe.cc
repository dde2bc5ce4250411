#include "master/operations/status/write_probe.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/identity/server_proof.h"
#include "common/rpc/client.h"

namespace picket {

const Server* WriteProbe::Working(ServerId id, uint64_t session) const {
  const Server* server = servers_.Find(id);
  if (server == nullptr || server->session != session || servers_.DutyOf(id) != Duty::kInService) return nullptr;
  return servers_.LivenessOf(*server) == Liveness::kLive ? server : nullptr;
}

void WriteProbe::Advance() {
  const Mono now = env_.Now();
  std::erase_if(suspects_, [now](const auto& entry) { return now >= entry.second; });
  std::erase_if(states_, [this](const auto& entry) {
    return !entry.second.asking && Working(entry.first, entry.second.session) == nullptr;
  });
  std::vector<std::pair<Mono, ServerId>> due;
  for (const auto& [id, server] : servers_.all()) {
    if (Working(id, server.session) == nullptr) continue;
    const State& state =
        states_.try_emplace(id, State{.session = server.session, .due = now + interval_, .last_peer = id})
            .first->second;
    if (!state.asking && state.due <= now) due.emplace_back(state.due, id);
  }
  std::ranges::sort(due);
  due.resize(std::min(due.size(), kMaxAtOnce - asking_));
  for (const auto& [since, id] : due) {
    State& state = states_.at(id);
    state.asking = true;
    ++asking_;
    env_.Spawn(Probe(ChooseTargets(id, &state)));
  }
}

void WriteProbe::Suspect(ServerId id) {
  auto next = states_.find(id);
  if (next == states_.end() || suspects_.size() >= kMaxSuspects) return;
  if (!suspects_.try_emplace(id, env_.Now() + interval_).second) return;
  for (size_t i = 0; i <= kPeers; ++i) {
    next->second.due = Mono();
    if (++next == states_.end()) next = states_.begin();
  }
}

std::vector<WriteProbe::Target> WriteProbe::ChooseTargets(ServerId id, State* state) const {
  std::vector<Target> targets;
  const auto add = [&](ServerId one) {
    const auto known = states_.find(one);
    if (known == states_.end() || (one != id && !known->second.answered)) return;
    const Server* server = Working(one, known->second.session);
    if (server != nullptr && std::ranges::count(targets, one, &Target::id) == 0)
      targets.push_back({one, server->session, server->heard});
  };
  add(id);
  std::erase_if(state->failures,
                [this](const auto& entry) { return Working(entry.first, entry.second.session) == nullptr; });
  for (const auto& [target, failure] : state->failures) add(target);
  const size_t wanted = targets.size() + kPeers;
  for (const auto& [suspect, until] : suspects_) add(suspect);
  for (size_t i = 0; i < states_.size() && targets.size() < wanted; ++i) {
    const auto next = states_.upper_bound(state->last_peer);
    state->last_peer = (next == states_.end() ? states_.begin() : next)->first;
    add(state->last_peer);
  }
  return targets;
}

// On a connection of its own, so that a probe that hangs holds up no command.
Task<> WriteProbe::Probe(std::vector<Target> targets) {
  const ServerId id = targets.front().id;
  proto::ProbeWriteRequest request;
  request.set_server(id.value);
  for (size_t i = 1; i < targets.size(); ++i) *request.add_peers() = servers_.HopOf(*servers_.Find(targets[i].id));
  std::string body = request.SerializeAsString();
  Payload proof(Buffer::Copy(ServerProof(secret_, proto::PROBE_WRITE, body)));
  Channel channel(env_, servers_.Find(id)->endpoint);
  const Mono begun = env_.Now();
  const auto reply = co_await channel.Call(proto::PROBE_WRITE, std::move(body), std::move(proof), kTimeout);

  State& state = states_.at(id);
  state.asking = false;
  --asking_;
  state.due = env_.Now() + interval_;
  proto::ProbeWriteResponse response;
  if (!reply || !response.ParseFromString(reply->body) || response.peer_failures_size() != request.peers_size())
    co_return;
  Note(&state, targets.front(), response.disk_failure());
  for (int i = 0; i < request.peers_size(); ++i) Note(&state, targets[i + 1], response.peer_failures(i));
  // At the first probe, the peers were not yet known to take probes.
  if (!std::exchange(state.answered, begun) || !state.failures.empty()) state.due = env_.Now();
}

void WriteProbe::Note(State* state, const Target& target, const std::string& failure) const {
  const auto known = state->failures.find(target.id);
  if (failure.empty() || PICKET_MUTANT(verdict_write_probe)) {
    state->failures.erase(target.id);
  } else if (known != state->failures.end()) {
    known->second.cause = failure;
    if (!known->second.repeated && target.heard > known->second.first) known->second.repeated = env_.Now();
  } else if (state->failures.size() < kPeers) {
    state->failures[target.id] = {failure, target.session, env_.Now()};
  }
}

bool WriteProbe::AnsweredSince(ServerId id, Mono since) const {
  const auto state = states_.find(id);
  return state != states_.end() && state->second.answered > since && Working(id, state->second.session) != nullptr;
}

std::vector<std::string> WriteProbe::Findings() const {
  std::vector<std::string> findings;
  for (const auto& [id, state] : states_) {
    const Server* from = Working(id, state.session);
    for (const auto& [target, failure] : state.failures) {
      const Server* to = Working(target, failure.session);
      if (from == nullptr || to == nullptr || !failure.repeated || to->heard <= *failure.repeated) continue;
      const std::string what = from == to ? "store a replica" : "send data to chunkserver " + to->endpoint.ToString();
      findings.push_back(fmt::format("chunkserver {} cannot {}: {}", from->endpoint.ToString(), what, failure.cause));
    }
  }
  return findings;
}

}  // namespace picket
