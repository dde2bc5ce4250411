// The one grammar for sizes and durations, in configuration files, flags and command arguments.
// A number is decimal digits with an optional fraction. Spaces around numbers and units, and case, do not matter.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/error.h"
#include "common/env/task.h"

namespace picket {

// A number and a unit: "512", "64m", "64MB", "64 MiB", "1.5G". K, M, G, T, P and E are powers of 1024 however they are
// spelled, as in HDFS. A fraction is rounded down to whole bytes, but never to 0. kInvalidArgument, also on overflow.
Result<uint64_t> ParseSize(std::string_view text);
// Exact, in the largest unit that divides: "64MiB", "1000B".
std::string FormatSize(uint64_t bytes);
// For people, three digits at most: "1.5 GiB", "640 KiB", "17 B".
std::string FormatSizeRounded(uint64_t bytes);

// One or more numbers with units, largest first: "60s", "10 min", "1.5h", "1h30m", "2w". The units are ns, us, ms, s, m, h,
// d and w, or their English names. "0" needs no unit. "1M" alone is refused, because it may mean a month.
// kInvalidArgument, also on overflow.
Result<Nanos> ParseDuration(std::string_view text);
// Exact, in the largest unit up to days that divides: "60s" is "1m".
std::string FormatDuration(Nanos duration);
// For people, in the two largest units at most: "4d", "23h 10m", "45s".
std::string FormatDurationRounded(Nanos duration);

}  // namespace picket
