// The numbers of releases, which decide who may talk to whom (common/rpc/release_rule.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "common/base/number.h"

namespace picket {

// Release N has the versions 0.N.x.
inline constexpr uint32_t kRelease = 7;
static_assert(std::string_view(PICKET_VERSION).starts_with("0.7."), "raise kRelease with the project's version");

// Requests state no release up to this one, so they all count as its.
inline constexpr uint32_t kLastUnstatedRelease = 6;

// 6 for "0.6.1". Nothing if `version` is not of that form.
inline std::optional<uint32_t> ReleaseOf(std::string_view version) {
  if (!version.starts_with("0.")) return std::nullopt;
  return ParseNumber<uint32_t>(version.substr(2, version.find('.', 2) - 2));
}

}  // namespace picket
