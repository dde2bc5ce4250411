// Implements picket/cluster_status.h.
#include "picket/cluster_status.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/text_checks.h"
#include "common/obs/health_checks.h"
#include "picket/masters.h"
#include "proto/cluster_status.pb.h"

namespace picket::client {
namespace {

constexpr uint32_t kStatusTimeoutMs = 15'000;

// The one check that no master can decide.
ClusterStatus WithoutActiveMaster(std::string cluster_id, std::vector<std::string> findings) {
  const checks::Definition& definition = checks::kAll[checks::Id("active_master").index];
  ClusterCheck check{.name = std::string(definition.name),
                     .severity = std::string(definition.severity),
                     .alert = std::string(definition.alert),
                     .failures = 1,
                     .findings = std::move(findings),
                     .summary = "",
                     .remedy = std::string(definition.remedy),
                     .command = std::string(definition.command)};
  return {"critical", std::move(cluster_id), "", {std::move(check)}};
}

std::vector<std::string> WhyNoneIsActive(const MastersInfo& info) {
  std::vector<std::string> findings{"no master is active"};
  for (const MasterInfo& master : info.masters) {
    findings.push_back(fmt::format("master {} is {}{}{}", master.address,
                                   master.role == "standby" ? "a standby" : master.role,
                                   master.problem.empty() ? "" : ": ", master.problem));
  }
  findings.insert(findings.end(), info.warnings.begin(), info.warnings.end());
  return findings;
}

ClusterMargin PublicMargin(const proto::ClusterMargin& margin) {
  const auto level = [](const proto::ClusterMargin::Level& from) {
    return ClusterMargin::Level{from.losses(), from.chunks(), from.total()};
  };
  return {level(margin.servers()), level(margin.hosts()),      level(margin.racks()),
          margin.chunks(),         margin.unreadable_chunks(), margin.age_ms()};
}

Result<proto::ClusterStatusResponse> AskActiveMaster(Options options) {
  options.operation_timeout_ms =
      std::min(options.operation_timeout_ms, std::max(options.connect_timeout_ms, kStatusTimeoutMs));
  return ConnectAndCall<proto::ClusterStatusResponse>(
      options, [](FileSystem& files) { return files.admin().ClusterStatus(/*with_gateways=*/false); },
      Contact::kIfNeeded);
}

}  // namespace

Result<ClusterStatus> GetClusterStatus(const Options& options) {
  const auto masters = ListMasters(options);
  if (!masters && masters.error().kind != ErrorKind::kUnavailable) return std::unexpected(masters.error());
  if (!masters) return WithoutActiveMaster("", {masters.error().message});
  if (masters->active.empty()) return WithoutActiveMaster(masters->cluster_id, WhyNoneIsActive(*masters));

  const auto response = AskActiveMaster(options);
  if (!response) {
    if (!ThreadScopes::KeepWaiting()) return PublicFailure(Interrupted());  // says nothing about the cluster
    const ErrorKind kind = response.error().kind;
    if (kind != ErrorKind::kUnavailable && kind != ErrorKind::kTimeout) return std::unexpected(response.error());
    return WithoutActiveMaster(masters->cluster_id, {response.error().message});
  }
  ClusterStatus status{response->verdict(), masters->cluster_id, masters->active, {}};
  if (response->has_margin()) status.margin = PublicMargin(response->margin());
  status.margin_text = response->margin_text();
  for (const proto::CheckResult& check : response->checks()) {
    status.checks.push_back({.name = check.name(),
                             .severity = check.severity(),
                             .alert = check.alert(),
                             .failures = check.failures(),
                             .findings = {check.findings().begin(), check.findings().end()},
                             .summary = check.summary(),
                             .remedy = check.remedy(),
                             .command = check.command()});
  }
  return status;
}

Result<std::string> ForgetGateway(const Options& options, std::string_view address) {
  PICKET_TRY(Published(CheckText("address", address)));
  const auto call = [address](FileSystem& files) { return files.admin().ForgetGateway(std::string(address)); };
  PICKET_ASSIGN(response, ConnectAndCall<proto::ForgetGatewayResponse>(options, call));
  return response.address();
}

}  // namespace picket::client
