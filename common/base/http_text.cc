#include "common/base/http_text.h"

#include <chrono>

#include "common/base/ascii.h"
#include "common/base/utc_time.h"

namespace picket {

std::optional<AbsoluteTarget> SplitAbsoluteTarget(std::string_view target) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (!SameIgnoringCase(target.substr(0, scheme.size()), scheme)) continue;
    target.remove_prefix(scheme.size());
    const std::string_view host = target.substr(0, target.find_first_of("/?"));
    target.remove_prefix(host.size());
    return AbsoluteTarget{std::string(host), (target.starts_with('/') ? "" : "/") + std::string(target)};
  }
  return std::nullopt;
}

std::string HttpDate(int64_t seconds) { return FormatUtc(std::chrono::seconds(seconds), "%a, %d %b %Y %T GMT"); }

}  // namespace picket
