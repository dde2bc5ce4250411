#include "master/operations/status/check_results.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/error.h"
#include "common/base/printable.h"

namespace picket {
namespace {

constexpr size_t kMaxFindingBytes = 1024;

}  // namespace

std::string CountOf(uint64_t count, std::string_view one, std::string_view several) {
  return fmt::format("{} {}", count, count == 1 ? one : several);
}

std::string RoughDuration(std::chrono::duration<double> duration) {
  using namespace std::chrono_literals;
  if (duration < 2min) return fmt::format("{:.0f} s", std::max(duration / 1s, 0.0));
  if (duration < 2h) return fmt::format("{:.0f} min", duration / 1min);
  return duration < 48h ? fmt::format("{:.0f} h", duration / 1h) : fmt::format("{:.0f} days", duration / 24h);
}

CheckResults::CheckResults() {
  for (const checks::Definition& definition : checks::kAll) {
    proto::CheckResult& check = *response_.add_checks();
    check.set_name(std::string(definition.name));
    check.set_severity(std::string(definition.severity));
    check.set_alert(std::string(definition.alert));
    check.set_remedy(std::string(definition.remedy));
    check.set_command(std::string(definition.command));
  }
}

void CheckResults::Report(checks::Id id, std::string_view finding, uint64_t failures) {
  if (finding.empty() || failures == 0) return;
  proto::CheckResult& check = (*this)[id];
  check.set_failures(check.failures() + failures);
  if (check.findings_size() < kMaxFindingsPerCheck) {
    check.add_findings(Printable(AbbreviatedMessage(finding, kMaxFindingBytes)));
  } else {
    check.set_findings(kMaxFindingsPerCheck - 1,
                       fmt::format("and {} more", check.failures() - kMaxFindingsPerCheck + 1));
  }
}

proto::ClusterStatusResponse CheckResults::Finish() && {
  const auto fails = [this](std::string_view severity) {
    return std::ranges::any_of(response_.checks(), [severity](const proto::CheckResult& check) {
      return check.failures() > 0 && check.severity() == severity;
    });
  };
  response_.set_verdict(fails(checks::kCritical) ? "critical" : fails(checks::kWarning) ? "degraded" : "healthy");
  return std::move(response_);
}

}  // namespace picket
