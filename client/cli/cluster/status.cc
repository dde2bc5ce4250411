// picket cluster status: the verdict, the margin, each failed check with its remedy, and what is in order.
#include "client/cli/cluster/status.h"

#include <algorithm>

#include "picket/cluster_status.h"

namespace picket::cli {
namespace {

Json MarginAsJson(const client::ClusterMargin& margin) {
  const auto level = [&margin](const client::ClusterMargin::Level& one) {
    return Json{
        {"losses", margin.chunks == 0 ? Json() : Json(one.losses)}, {"chunks", one.chunks}, {"total", one.total}};
  };
  return {{"servers", level(margin.servers)},
          {"hosts", level(margin.hosts)},
          {"racks", level(margin.racks)},
          {"chunks", margin.chunks},
          {"unreadable_chunks", margin.unreadable_chunks},
          {"age_ms", margin.age_ms}};
}

Json ClusterStatusAsJson(const client::ClusterStatus& status) {
  Json checks = Json::array();
  for (const client::ClusterCheck& check : status.checks) {
    checks.push_back({{"name", check.name},
                      {"severity", check.severity},
                      {"alert", check.alert},
                      {"failures", check.failures},
                      {"findings", check.findings},
                      {"summary", TextOrNull(check.summary)},
                      {"remedy", check.remedy},
                      {"command", check.command}});
  }
  return {{"verdict", status.verdict},
          {"margin", status.margin ? MarginAsJson(*status.margin) : Json()},
          {"margin_text", TextOrNull(status.margin_text)},
          {"cluster_id", TextOrNull(status.cluster_id)},
          {"active_master", TextOrNull(status.active_master)},
          {"checks", std::move(checks)}};
}

void PrintClusterStatus(Output& out, const client::ClusterStatus& status, bool verbose) {
  const auto row = [&out](const std::string& state, const std::string& name, const std::string& text) {
    out.Print("{:<8}  {:<17}  {}\n", out.Name(state), out.Name(name), out.Name(text));
  };
  const auto failed = std::ranges::count_if(status.checks, [](const auto& check) { return check.failures > 0; });
  if (status.active_master.empty()) {
    out.Write(
        "The cluster is critical. The other checks need an active master.\n"
        "If most masters are lost for good, see docs/operations/failover.md; if all are, disasters.md.\n");
  } else {
    out.Print("The cluster is {}: {} of {} checks pass.\n", out.Name(status.verdict),
              std::ssize(status.checks) - failed, status.checks.size());
    if (!status.margin_text.empty()) out.Print("{}\n", out.Name(status.margin_text));
  }
  for (const client::ClusterCheck& check : status.checks) {
    if (check.failures == 0) continue;
    out.Write("\n");
    for (size_t i = 0; i < check.findings.size(); ++i) {
      row(i == 0 ? check.severity : "", i == 0 ? check.name : "", check.findings[i]);
    }
    row("", "", "Remedy: " + check.remedy);
    row("", "", "Run: " + check.command);
  }
  if (failed < std::ssize(status.checks)) out.Write("\n");
  for (const client::ClusterCheck& check : status.checks) {
    if (check.failures > 0 || (check.summary.empty() && !verbose)) continue;
    row("ok", check.name, check.summary.empty() ? "-" : check.summary);
  }
}

int ExitCodeOfVerdict(const client::ClusterStatus& status) {
  if (status.active_master.empty()) return kExitUnavailable;
  if (status.verdict == "healthy") return kExitOk;
  return status.verdict == "degraded" ? kExitPartial : kExitFailure;
}

}  // namespace

int RunClusterStatus(Context& context) {
  const auto status = client::GetClusterStatus(context.ClientOptions());
  if (!status) return context.FinishWith("", status.error());
  if (context.options.json) {
    context.out.PrintJson(ClusterStatusAsJson(*status));
  } else {
    PrintClusterStatus(context.out, *status, context.options.verbose);
  }
  const int code = context.Finish();
  return code != kExitOk ? code : ExitCodeOfVerdict(*status);
}

}  // namespace picket::cli
