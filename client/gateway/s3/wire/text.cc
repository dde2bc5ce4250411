#include "client/gateway/s3/wire/text.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "client/gateway/http/url.h"
#include "common/base/utc_time.h"

namespace picket::gateway::s3 {
namespace {

constexpr std::string_view kMonthNames = "JanFebMarAprMayJunJulAugSepOctNovDec";

// In `layout`, the letters of kFields stand for digits, "bbb" for a month's name and '?' for anything.
std::optional<int64_t> MatchDate(std::string_view text, std::string_view layout) {
  constexpr std::string_view kFields = "yodhms";
  if (text.size() != layout.size()) return std::nullopt;
  std::array<int, kFields.size()> fields{};
  for (size_t i = 0; i < text.size(); ++i) {
    if (const size_t field = kFields.find(layout[i]); field != kFields.npos) {
      if (text[i] < '0' || text[i] > '9') return std::nullopt;
      fields[field] = fields[field] * 10 + (text[i] - '0');
    } else if (layout[i] != '?' && layout[i] != 'b' && layout[i] != text[i]) {
      return std::nullopt;
    }
  }
  auto [year, month, day, hour, minute, second] = fields;
  if (!layout.contains("yyyy")) year += year < 70 ? 2000 : 1900;
  if (const size_t at = layout.find('b'); at != layout.npos) {
    const size_t name = kMonthNames.find(text.substr(at, 3));
    if (name != kMonthNames.npos && name % 3 == 0) month = static_cast<int>(name / 3) + 1;
  }
  const auto date = std::chrono::year(year) / month / day;
  if (!date.ok() || hour > 23 || minute > 59 || second > 60) return std::nullopt;
  return ((int64_t{std::chrono::sys_days(date).time_since_epoch().count()} * 24 + hour) * 60 + minute) * 60 + second;
}

// The offset from UTC.
std::optional<int64_t> MatchZone(std::string_view text) {
  if (text == "Z" || text == "GMT" || text == "UTC") return 0;
  if (!text.starts_with('+') && !text.starts_with('-')) return std::nullopt;
  const auto offset =
      MatchDate("19700101" + std::string(text), text.contains(':') ? "yyyyoodd?hh:mm" : "yyyyoodd?hhmm");
  return offset && text.starts_with('-') ? std::optional(-*offset) : offset;
}

}  // namespace

bool ListContains(std::string_view list, char separator, std::string_view element) {
  while (!list.empty()) {
    if (Trim(TakeUntil(separator, &list)) == element) return true;
  }
  return false;
}

bool IsHeaderName(std::string_view text) {
  return !text.empty() && text.find_first_not_of("abcdefghijklmnopqrstuvwxyz-0123456789!#$%&'*+.^_`|~") == text.npos;
}

bool IsHeaderValue(std::string_view text) {
  return std::ranges::none_of(text, [](unsigned char c) { return (c < ' ' && c != '\t') || c == 0x7f; });
}

std::string IsoDate(int64_t seconds) { return FormatUtc(std::chrono::seconds(seconds), "%FT%T.000Z"); }

std::optional<int64_t> ParseDate(std::string_view text) {
  for (const std::string_view layout : {"yyyyooddThhmmssZ", "??? bbb dd hh:mm:ss yyyy", "??? bbb  d hh:mm:ss yyyy"}) {
    if (const auto seconds = MatchDate(text, layout)) return seconds;
  }
  if (const size_t comma = text.find(','); comma <= std::string_view("Wednesday").size()) text.remove_prefix(comma);
  for (const std::string_view layout :
       {", dd bbb yyyy hh:mm:ss ", ", d bbb yyyy hh:mm:ss ", ", dd-bbb-yy hh:mm:ss ", "yyyy-oo-ddThh:mm:ss"}) {
    const auto seconds = MatchDate(text.substr(0, layout.size()), layout);
    if (!seconds) continue;
    std::string_view zone = text.substr(layout.size());
    if (zone.starts_with('.')) zone.remove_prefix(std::min(zone.find_first_not_of("0123456789", 1), zone.size()));
    if (const auto offset = MatchZone(zone)) return *seconds - *offset;
  }
  return std::nullopt;
}

}  // namespace picket::gateway::s3
