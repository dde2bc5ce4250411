#include "master/operations/status/roll_call.h"

#include <algorithm>
#include <vector>

namespace picket {

Task<> RollCall::Call(Nanos patience) {
  const Mono begun = env_.Now();
  std::erase_if(refused_, [this](const auto& entry) { return servers_.LivenessOf(entry.first) != Liveness::kLive; });
  std::vector<std::pair<Mono, ServerId>> live;
  for (const auto& [id, server] : servers_.all()) {
    if (servers_.LivenessOf(server) == Liveness::kLive && !asking_.contains(id)) live.emplace_back(server.heard, id);
  }
  std::ranges::sort(live);
  live.resize(std::min(live.size(), kMaxAtOnce - asking_.size()));
  for (const auto& [heard, id] : live) {
    asking_[id] = begun;
    env_.Spawn(Greet(id));
  }
  const auto awaited = [&](const auto& entry) { return begun - entry.second < patience; };
  while (env_.Now() < begun + patience && std::ranges::any_of(asking_, awaited)) {
    (void)co_await answered_.WaitFor(begun + patience - env_.Now());
  }
}

Task<> RollCall::Greet(ServerId id) {
  constexpr Nanos kTimeout = 10s;
  const auto channel = channels_.Get(servers_.Find(id)->endpoint);
  auto hello = co_await channel->Call(proto::HELLO, "", Payload(), kTimeout);
  if (!hello && hello.error().code == Code::kConnectionLost)
    hello = co_await channel->Call(proto::HELLO, "", Payload(), kTimeout);
  if (!hello && IsConnectionRefused(hello.error())) refused_[id] = env_.Now();
  asking_.erase(id);
  answered_.NotifyAll();
}

bool RollCall::HasEnded(const Server& server) const {
  const auto refused = refused_.find(server.id);
  return refused != refused_.end() && server.heard < refused->second;
}

}  // namespace picket
