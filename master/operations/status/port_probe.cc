#include "master/operations/status/port_probe.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace picket {

void PortProbe::Advance(const std::map<std::string, Target>& targets) {
  std::erase_if(states_, [&](const auto& entry) { return !entry.second.asking && !targets.contains(entry.first); });
  std::vector<std::pair<Mono, std::string>> due;
  for (const auto& [name, target] : targets) {
    const State& state = states_[name];
    if (!state.asking && state.due <= env_.Now()) due.emplace_back(state.due, name);
  }
  std::ranges::sort(due);
  due.resize(std::min(due.size(), kMaxAtOnce - asking_));
  for (const auto& [since, name] : due) {
    states_[name].asking = true;
    ++asking_;
    env_.Spawn(Probe(name, targets.at(name)));
  }
}

// On a new connection, because a firewall may let established ones pass.
Task<Status> PortProbe::Greet(Endpoint address, Nanos timeout) {
  Channel channel(env_, std::move(address));
  const proto::HelloRequest request;
  PICKET_CO_TRY(co_await channel.Call<proto::HelloResponse>(proto::HELLO, request, timeout));
  co_return Status();
}

Task<> PortProbe::Probe(std::string name, Target target) {
  Status greeted = co_await Greet(target.address, kTimeout + target.congestion);
  Mono failing_since = env_.Now();
  if (!greeted) {
    co_await env_.Sleep(kPeriod);  // it may be restarting
    greeted = co_await Greet(target.address, 2 * kTimeout + target.congestion);
  }
  --asking_;
  if (!ProblemOf(name, target).empty()) failing_since = states_[name].failing_since;
  states_[name] = {.due = env_.Now() + (greeted ? kFreshFor : 0ns),
                   .answered = greeted.has_value(),
                   .problem = greeted ? "" : greeted.error().message,
                   .session = target.session,
                   .failing_since = failing_since};
}

bool PortProbe::Answered(const std::string& name) const {
  const auto found = states_.find(name);
  return found != states_.end() && found->second.answered;
}

std::string PortProbe::ProblemOf(const std::string& name, const Target& target) const {
  const auto found = states_.find(name);
  return found == states_.end() || found->second.session != target.session ? "" : found->second.problem;
}

bool PortProbe::HeardSinceFailure(const std::string& name, const Target& target) const {
  const auto found = states_.find(name);
  return found == states_.end() || target.heard > found->second.failing_since;
}

}  // namespace picket
