#include "client/gateway/base/server_probe.h"

#include <vector>

#include "common/base/printable.h"
#include "common/env/sync.h"
#include "common/rpc/client.h"

namespace picket::gateway {

void ServerProbe::Fill(proto::GatewaysRequest* request) const {
  *request->mutable_reach() = reach_;
  if (env_.Now() >= due_) request->set_test_servers_after(after_);
}

void ServerProbe::Begin(const proto::GatewaysResponse& response, Mono asked) {
  due_ = Mono::max();
  env_.Spawn(Test(response.test_servers(), asked));
}

Task<std::string> ServerProbe::Greet(proto::Hop server) {
  Channel channel(env_, Endpoint(server.host(), static_cast<uint16_t>(server.port())));
  const proto::HelloRequest request;
  const auto hello =
      co_await channel.Call<proto::HelloResponse>(proto::HELLO, request, kTimeout + server.congestion_ms() * 1ms);
  if (!hello) co_return WithValidUtf8(Abbreviated(hello.error().ToString()));
  co_return hello->server() == server.server() ? "" : "another server answers at that address";
}

Task<> ServerProbe::Test(Servers servers, Mono asked) {
  std::vector<Task<std::string>> greetings;
  greetings.reserve(servers.size());
  for (const auto& server : servers) greetings.push_back(Greet(server.hop()));
  const std::vector<std::string> errors = co_await WhenAll(&env_, std::move(greetings));

  const std::map<Process, Mono> before = std::exchange(failing_since_, {});
  reach_.Clear();
  for (int i = 0; i < servers.size(); ++i) {
    if (errors[i].empty()) continue;
    const Process process(servers[i].hop().server(), servers[i].hop().incarnation());
    const auto earlier = before.find(process);
    const Mono since = failing_since_[process] = earlier == before.end() ? env_.Now() : earlier->second;
    // A server that has ended fails too, but the master no longer hears from it.
    if (asked - static_cast<int64_t>(servers[i].heard_ms_ago()) * 1ms < since + kHeardAfterFailure) continue;
    proto::ServerReach::Failure* const failure = reach_.add_failures();
    failure->set_server(process.first);
    failure->set_error(errors[i]);
  }
  reach_.set_reached(servers.size() - reach_.failures_size());
  if (failing_since_.empty() && !servers.empty()) after_ = servers.rbegin()->hop().server();
  due_ = env_.Now() + (failing_since_.empty() ? kPeriod : kPeriodAfterFailure);
}

}  // namespace picket::gateway
