#include "master/operations/admin/gateway_reach.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket {
namespace {

constexpr size_t kMaxReachErrorBytes = 200;

bool IsWorthTesting(const ServerTable& servers, const Server& server) {
  const Duty duty = servers.DutyOf(server.id);
  return !server.forgotten && servers.LivenessOf(server) == Liveness::kLive &&
         (duty == Duty::kInService || duty == Duty::kLeaving);
}

}  // namespace

GatewayReach GatewayReach::From(const proto::ServerReach& report, const ServerTable& servers) {
  GatewayReach reach{.reached = report.reached(), .failures = {}};
  for (const proto::ServerReach::Failure& failure : report.failures()) {
    if (reach.failures.size() == kMaxTested) break;
    const Server* const server = servers.Find(ServerId(failure.server()));
    if (server == nullptr || !IsWorthTesting(servers, *server)) continue;
    reach.failures.push_back(fmt::format("{} ({})", server->endpoint.ToString(),
                                         Printable(AbbreviatedMessage(failure.error(), kMaxReachErrorBytes))));
  }
  return reach;
}

bool GatewayReach::IsCutOff(bool another_reaches_most) const {
  if (failures.empty() || PICKET_MUTANT(gateway_cut_off)) return false;
  if (PICKET_MUTANT(gateway_stays_ready)) return true;
  return reached == 0 || (!ReachesMost() && another_reaches_most);
}

std::string GatewayReach::Describe() const {
  if (failures.empty()) return "";
  return fmt::format("cannot reach {} of the {} live chunkservers that it has tested, such as {}", failures.size(),
                     failures.size() + reached, failures.front());
}

void ListTestServers(const ServerTable& servers, ServerId after, Mono now, proto::GatewaysResponse* response) {
  const auto& all = servers.all();
  auto next = all.upper_bound(after);
  for (size_t seen = 0; seen < all.size() && response->test_servers_size() < GatewayReach::kMaxTested; ++seen) {
    if (next == all.end()) next = all.begin();
    const Server& server = next++->second;
    if (!IsWorthTesting(servers, server)) continue;
    proto::GatewaysResponse::TestServer* const listed = response->add_test_servers();
    *listed->mutable_hop() = servers.HopOf(server);
    listed->set_heard_ms_ago(static_cast<uint64_t>((now - server.heard) / 1ms));
  }
}

}  // namespace picket
