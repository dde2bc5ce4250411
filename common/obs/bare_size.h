// Recognises a size whose unit was forgotten, as in `clone_bandwidth = 100`. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace picket {

// Below this, a number more often means KiB, MiB or GiB than bytes.
inline constexpr uint64_t kMinBareSize = 1'000'000;

// For a number from 1 to below kMinBareSize without a unit, a sentence that begins with the number and has the
// spellings to use. Empty for any other text, also for one that is no size.
std::string MissingUnitMistake(std::string_view size);

}  // namespace picket
