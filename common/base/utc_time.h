// Wall-clock times as text. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace picket {

// `pattern` as for strftime in the C locale, without zones and days or weeks of the year, and beginning with a field.
// Fractions of a second are dropped.
std::string FormatUtc(int64_t unix_ns, std::string_view pattern);
std::string FormatUtc(std::chrono::seconds seconds, std::string_view pattern);  // since the Unix epoch

}  // namespace picket
