#include "client/csi/base/parameters.h"

#include <fmt/format.h>

#include <array>

#include "common/base/number.h"
#include "common/base/printable.h"
#include "common/obs/nearest.h"
#include "common/obs/units.h"

namespace picket::csi {
namespace {

constexpr const char* kReplicationKey = "replication";
constexpr uint32_t kMaxReplication = 16;

std::unexpected<Error> BadParameter(std::string_view key, std::string_view value, std::string next_step) {
  return Fail(Error(Code::kInvalidArgument, fmt::format("the parameter {} cannot be \"{}\"", key, Abbreviated(value)))
                  .WithNextStep(std::move(next_step)));
}

}  // namespace

bool IsKubernetesParameter(std::string_view key) { return key.starts_with("csi.storage.k8s.io/"); }

Result<Nanos> ParseFailoverAfter(std::string_view text) {
  const auto after = ParseDuration(text);
  if (after && *after >= 0s && *after <= 24h) return after;
  return BadParameter(kFailoverAfterKey, text, "use a duration from 0s to 24h, such as 10s");
}

Result<Parameters> ParseParameters(const std::map<std::string, std::string>& given) {
  Parameters parameters;
  for (const auto& [key, value] : given) {
    if (key == kReplicationKey) {
      parameters.replication = ParseNumber<uint32_t>(value).value_or(0);
      if (parameters.replication < 1 || parameters.replication > kMaxReplication) {
        return BadParameter(key, value, fmt::format("use a number from 1 to {}", kMaxReplication));
      }
    } else if (key == kFailoverAfterKey) {
      PICKET_TRY(ParseFailoverAfter(value));
      parameters.failover_after = value;
    } else if (!IsKubernetesParameter(key)) {
      const std::array<std::string, 2> known{kReplicationKey, kFailoverAfterKey};
      const std::string hint = DidYouMean(key, known);
      return Fail(Code::kInvalidArgument,
                  fmt::format("the StorageClass has the unknown parameter \"{}\"{}", Abbreviated(key),
                              hint.empty() ? fmt::format("; there are only {} and {}", known[0], known[1]) : hint));
    }
  }
  return parameters;
}

}  // namespace picket::csi
