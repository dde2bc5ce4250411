#include "common/base/utc_time.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

namespace picket {

std::string FormatUtc(int64_t unix_ns, std::string_view pattern) {
  return FormatUtc(std::chrono::floor<std::chrono::seconds>(std::chrono::nanoseconds(unix_ns)), pattern);
}

// Not with gmtime_r, which takes a lock and reads the time zone's file.
std::string FormatUtc(std::chrono::seconds seconds, std::string_view pattern) {
  const auto day = std::chrono::floor<std::chrono::days>(seconds);
  const std::chrono::year_month_day date{std::chrono::sys_days(day)};
  const std::chrono::hh_mm_ss of_day(seconds - day);
  std::tm fields{};
  fields.tm_year = static_cast<int>(date.year()) - 1900;
  fields.tm_mon = static_cast<int>(static_cast<unsigned>(date.month())) - 1;
  fields.tm_mday = static_cast<int>(static_cast<unsigned>(date.day()));
  fields.tm_wday = static_cast<int>(std::chrono::weekday(std::chrono::sys_days(day)).c_encoding());
  fields.tm_hour = static_cast<int>(of_day.hours().count());
  fields.tm_min = static_cast<int>(of_day.minutes().count());
  fields.tm_sec = static_cast<int>(of_day.seconds().count());
  return fmt::format(fmt::runtime(fmt::format("{{:{}}}", pattern)), fields);
}

}  // namespace picket
