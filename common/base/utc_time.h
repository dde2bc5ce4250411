// Wall-clock times as text. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace picket {

// `pattern` as for strftime, without weekdays and zones, and beginning with a field. Fractions of a second are dropped.
std::string FormatUtc(int64_t unix_ns, std::string_view pattern);

}  // namespace picket
