#include "master/operations/status/clock_probe.h"

#include <fmt/format.h>

#include <algorithm>

namespace picket {

Task<std::vector<std::string>> ClockProbe::Examine(std::vector<Endpoint> absent) {
  std::erase_if(answers_,
                [&](const auto& entry) { return std::ranges::count(absent, entry.first, &Endpoint::ToString) == 0; });
  for (const Endpoint& server : absent) {
    Answer& answer = answers_[server.ToString()];
    if (env_.Now() < answer.fresh_until) continue;
    answer.fresh_until = Mono::max();
    env_.Spawn(Greet(server));
  }
  const auto asking = [](const auto& entry) { return entry.second.fresh_until == Mono::max(); };
  for (const Mono end = env_.Now() + kPatience; env_.Now() < end && std::ranges::any_of(answers_, asking);) {
    (void)co_await answered_.WaitFor(end - env_.Now());
  }
  std::vector<std::string> findings;
  for (const auto& [address, answer] : answers_) {
    if (answer.refusal.empty()) continue;
    findings.push_back(fmt::format("the clock of chunkserver {} is so far ahead that it refuses the master: {}",
                                   address, answer.refusal));
  }
  co_return findings;
}

Task<> ClockProbe::Greet(Endpoint server) {
  Channel channel(env_, server);
  const proto::HelloRequest request;
  const auto hello = co_await channel.Call<proto::HelloResponse>(proto::HELLO, request, kTimeout);
  const bool expired = !hello && hello.error().detail == ErrorDetail::kCertificateExpired;
  answers_[server.ToString()] = {expired ? hello.error().message : "", env_.Now() + kFreshFor};
  answered_.NotifyAll();
}

}  // namespace picket
