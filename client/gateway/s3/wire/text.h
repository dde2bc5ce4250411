// Lists and times as S3 writes them. Times are seconds since the Unix epoch. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/ascii.h"
#include "common/base/http_text.h"
#include "common/base/number.h"

namespace picket::gateway::s3 {

// Whether `element` is one of the trimmed elements of `list`.
bool ListContains(std::string_view list, char separator, std::string_view element);
bool IsHeaderName(std::string_view text);  // in lower case
bool IsHeaderValue(std::string_view text);

inline int64_t SecondsOf(int64_t unix_ns) { return unix_ns / 1'000'000'000; }
using picket::HttpDate;
std::string IsoDate(int64_t seconds);  // 1994-11-06T08:49:37.000Z
// Any of the three forms of RFC 9110 §5.6.7, one of RFC 3339 without its fraction, or 19941106T084937Z.
std::optional<int64_t> ParseDate(std::string_view text);

}  // namespace picket::gateway::s3
