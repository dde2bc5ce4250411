#include "master/operations/status/roll_call.h"

#include <algorithm>
#include <vector>

#include "common/base/mutation.h"
#include "proto/disks.pb.h"

namespace picket {

Task<> RollCall::Call(Nanos patience) {
  const Mono begun = env_.Now();
  std::erase_if(answers_, [this](const auto& entry) { return servers_.LivenessOf(entry.first) != Liveness::kLive; });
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
  const auto channel = channels_.Get(servers_.Find(id)->endpoint);
  const proto::HelloRequest request;
  auto hello = co_await channel->Call<proto::HelloResponse>(proto::HELLO, request, kTimeout);
  if (!hello && hello.error().code == Code::kConnectionLost)
    hello = co_await channel->Call<proto::HelloResponse>(proto::HELLO, request, kTimeout);
  Answer answer{.time = env_.Now()};
  if (!hello && IsConnectionRefused(hello.error())) {
    answer.why_ended = "refuses connections";
  } else if (hello && hello->server() != id.value) {
    answer.why_ended = "is gone: another server answers there";
  } else if (hello && !servers_.Find(id)->space.directories().empty() && !PICKET_MUTANT(roll_call_looks)) {
    answer.failed_disks = co_await ListFailedDisks(id);
  }
  if (hello || !answer.why_ended.empty()) answers_[id] = std::move(answer);
  asking_.erase(id);
  answered_.NotifyAll();
}

Task<std::vector<std::string>> RollCall::ListFailedDisks(ServerId id) {
  proto::ManageDisksRequest order;
  order.set_brief(true);
  order.set_look(true);
  const auto listed = co_await orders_.Send<proto::ManageDisksResponse>(
      proto::MANAGE_DISKS, id, servers_.Find(id)->incarnation, orders_.NewAttempt(), std::move(order), kTimeout);
  std::vector<std::string> failed;
  if (!listed) co_return failed;
  for (const proto::DiskReport& disk : listed->disks()) {
    if (disk.state() == "failed") failed.push_back(disk.path());
  }
  co_return failed;
}

std::string RollCall::WhyEnded(const Server& server) const {
  const auto answer = answers_.find(server.id);
  return answer != answers_.end() && server.heard < answer->second.time ? answer->second.why_ended : "";
}

bool RollCall::HasLostDisk(const Server& server) const {
  const auto answer = answers_.find(server.id);
  if (answer == answers_.end() || env_.Now() - answer->second.time >= kTimeout) return false;
  return std::ranges::any_of(server.space.directories(), [&answer](const proto::Space::Directory& serving) {
    return std::ranges::count(answer->second.failed_disks, serving.path()) > 0;
  });
}

}  // namespace picket
