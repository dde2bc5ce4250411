#include "master/operations/status/standby_probe.h"

#include <algorithm>

#include "common/base/clock_offset.h"

namespace picket {

Task<> StandbyProbe::Refresh(std::vector<std::string> addresses, Nanos patience) {
  std::erase_if(standbys_, [&](const auto& entry) { return std::ranges::count(addresses, entry.first) == 0; });
  for (const std::string& address : addresses) {
    Standby& standby = standbys_[address];
    const auto endpoint = ParseEndpoint(address);
    if (!endpoint || standby.asking || env_.Now() < standby.fresh_until) continue;
    standby.asking = true;
    env_.Spawn(Ask(address, *endpoint));
  }
  const auto asking = [](const auto& entry) { return entry.second.asking; };
  for (const Mono end = env_.Now() + patience; env_.Now() < end && std::ranges::any_of(standbys_, asking);) {
    (void)co_await answered_.WaitFor(end - env_.Now());
  }
}

Task<> StandbyProbe::Ask(std::string address, Endpoint endpoint) {
  const auto channel = channels_.Get(endpoint);
  const proto::GroupStatusRequest request;
  Standby standby;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const Mono sent = env_.Now();
    const auto status = co_await channel->Call<proto::GroupStatusResponse>(proto::GROUP_STATUS, request, kTimeout);
    if (status) {
      standby.answer = {*status, -ClockOffsetMs(env_.WallNanos(), env_.Now() - sent, status->wall_ns()), ""};
      standby.fresh_until = env_.Now() + kFreshFor;
      break;
    }
    standby.answer.failure = status.error().message;
  }
  standbys_[address] = std::move(standby);
  answered_.NotifyAll();
}

StandbyProbe::Answer StandbyProbe::Latest(const std::string& address) const {
  const auto found = standbys_.find(address);
  return found == standbys_.end() ? Answer() : found->second.answer;
}

}  // namespace picket
