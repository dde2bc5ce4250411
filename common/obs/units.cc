#include "common/obs/units.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include "common/base/ascii.h"
#include "common/base/printable.h"

namespace picket {
namespace {

constexpr std::array<std::string_view, 6> kSizeUnits = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};

constexpr size_t kMaxQuantityBytes = 256;

struct DurationUnit {
  int64_t nanos;
  std::array<std::string_view, 6> names;  // the first one is for output
};
constexpr std::array<DurationUnit, 8> kDurationUnits = {{
    {604'800'000'000'000, {"w", "wk", "wks", "week", "weeks"}},
    {86'400'000'000'000, {"d", "day", "days"}},
    {3'600'000'000'000, {"h", "hr", "hrs", "hour", "hours"}},
    {60'000'000'000, {"m", "min", "mins", "minute", "minutes"}},
    {1'000'000'000, {"s", "sec", "secs", "second", "seconds"}},
    {1'000'000, {"ms", "msec", "msecs", "millis", "millisecond", "milliseconds"}},
    {1'000, {"us", "\u00b5s", "\u03bcs", "usec", "microsecond", "microseconds"}},
    {1, {"ns", "nsec", "nanosecond", "nanoseconds"}},
}};

// Includes the no-break spaces that word processors put between a number and its unit.
void SkipSpaces(std::string_view* text) {
  static constexpr std::array<std::string_view, 6> kSpaces = {" ", "\t", "\r", "\n", "\u00a0", "\u202f"};
  while (true) {
    const auto space = std::ranges::find_if(kSpaces, [text](std::string_view s) { return text->starts_with(s); });
    if (space == kSpaces.end()) return;
    text->remove_prefix(space->size());
  }
}

// Everything up to the next digit, without spaces.
std::string TakeUnit(std::string_view* text) {
  std::string unit;
  for (SkipSpaces(text); !text->empty() && (text->front() < '0' || text->front() > '9'); SkipSpaces(text)) {
    unit += text->front();
    text->remove_prefix(1);
  }
  return unit;
}

// The power of two that a lower-case unit stands for.
std::optional<size_t> SizeShift(std::string_view unit) {
  if (unit.empty() || unit == "b" || unit == "byte" || unit == "bytes") return 0;
  const size_t prefix = std::string_view("kmgtpe").find(unit.front());
  unit.remove_prefix(1);
  if (prefix == std::string_view::npos || !(unit.empty() || unit == "b" || unit == "i" || unit == "ib")) return std::nullopt;
  return 10 * (prefix + 1);
}

// A decimal number at the front of `text`, which keeps the rest: whole part, and the fraction's digits.
struct Number {
  uint64_t whole = 0;
  std::string_view fraction;
};
std::optional<Number> TakeNumber(std::string_view* text) {
  Number n;
  const char* const end = text->data() + text->size();
  auto [rest, ec] = std::from_chars(text->data(), end, n.whole);
  if (ec != std::errc()) return std::nullopt;
  if (rest != end && *rest == '.') {
    const char* const digits = ++rest;
    while (rest != end && *rest >= '0' && *rest <= '9') ++rest;
    if (rest == digits) return std::nullopt;
    n.fraction = {digits, static_cast<size_t>(rest - digits)};
  }
  *text = {rest, static_cast<size_t>(end - rest)};
  return n;
}

// n * unit, rounded down.
struct Scaled {
  unsigned __int128 value = 0;
  bool exact = true;
};
Scaled Scale(const Number& n, uint64_t unit) {
  Scaled out;
  for (auto digit = n.fraction.rbegin(); digit != n.fraction.rend(); ++digit) {
    out.value += static_cast<unsigned __int128>(*digit - '0') * unit;
    out.exact = out.exact && out.value % 10 == 0;
    out.value /= 10;
  }
  out.value += static_cast<unsigned __int128>(n.whole) * unit;
  return out;
}

}  // namespace

Result<uint64_t> ParseSize(std::string_view text) {
  auto bad = [&](std::string_view why) {
    return Fail(Code::kInvalidArgument, fmt::format("\"{}\" is not a size: {}", Printable(Abbreviated(text)), why));
  };
  if (text.size() > kMaxQuantityBytes) return bad(fmt::format("it is longer than {} bytes", kMaxQuantityBytes));
  std::string_view rest = text;
  SkipSpaces(&rest);
  const auto number = TakeNumber(&rest);
  if (!number) return bad("write a number and a unit, such as 64MiB or 1.5G, below 16 EiB");
  const auto shift = SizeShift(Lowered(TakeUnit(&rest)));
  if (!shift || !rest.empty()) return bad("write one number and one of the units B, K, M, G, T, P and E (MB and MiB mean M)");
  const Scaled bytes = Scale(*number, uint64_t{1} << *shift);
  if (bytes.value > UINT64_MAX) return bad("it is not below 16 EiB");
  // 0 often means "no limit".
  if (!bytes.exact && (*shift == 0 || bytes.value == 0)) return bad("it is not a whole number of bytes");
  return static_cast<uint64_t>(bytes.value);
}

std::string FormatSize(uint64_t bytes) {
  size_t unit = 0;
  while (bytes != 0 && bytes % 1024 == 0 && unit + 1 < kSizeUnits.size()) {
    bytes /= 1024;
    ++unit;
  }
  return fmt::format("{}{}", bytes, kSizeUnits[unit]);
}

std::string FormatSizeRounded(uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{} B", bytes);
  double value = static_cast<double>(bytes);
  size_t unit = 0;
  // 999.5 would print as "1000", four digits.
  while (value >= 999.5 && unit + 1 < kSizeUnits.size()) {
    value /= 1024;
    ++unit;
  }
  std::string number = fmt::format("{:.{}f}", value, value < 9.95 ? 1 : 0);
  if (number.ends_with(".0")) number.resize(number.size() - 2);
  return fmt::format("{} {}", number, kSizeUnits[unit]);
}

Result<Nanos> ParseDuration(std::string_view text) {
  auto bad = [&](std::string_view why) {
    return Fail(Code::kInvalidArgument, fmt::format("\"{}\" is not a duration: {}", Printable(Abbreviated(text)), why));
  };
  if (text.size() > kMaxQuantityBytes) return bad(fmt::format("it is longer than {} bytes", kMaxQuantityBytes));
  std::string_view rest = text;
  SkipSpaces(&rest);
  unsigned __int128 total = 0;
  int64_t previous = 0;  // the unit of the term before
  do {
    const auto number = TakeNumber(&rest);
    if (!number) return bad("write a number and a unit, such as 60s or 1h30m");
    const std::string written = TakeUnit(&rest);
    const bool alone = previous == 0 && rest.empty();
    if (written.empty()) {
      if (alone && number->whole == 0 && number->fraction.empty()) return Nanos(0);
      return bad("each number needs a unit, as in 60s or 1h30m");
    }
    if (alone && written == "M") return bad("M may mean minutes or months; write m for minutes, or use d for days");
    const std::string name = Lowered(written);
    const auto unit = std::ranges::find_if(
        kDurationUnits, [&name](const DurationUnit& u) { return std::ranges::find(u.names, name) != u.names.end(); });
    if (unit == kDurationUnits.end()) return bad("the units are ns, us, ms, s, m, h, d and w");
    if (previous != 0 && unit->nanos >= previous) return bad("write each unit once, the largest first, as in 1h30m");
    previous = unit->nanos;
    const Scaled term = Scale(*number, static_cast<uint64_t>(unit->nanos));
    if (!term.exact) return bad("it is finer than a nanosecond");
    total += term.value;
    if (total > INT64_MAX) return bad("it is longer than 290 years");
  } while (!rest.empty());
  return Nanos(static_cast<int64_t>(total));
}

std::string FormatDurationRounded(Nanos duration) {
  const auto in_units = [duration](Nanos large, char large_name, Nanos small, char small_name) {
    const Nanos rounded = (duration + small / 2) / small * small;
    const std::string text = fmt::format("{}{}", rounded / large, large_name);
    return rounded % large == 0ns ? text : fmt::format("{} {}{}", text, rounded % large / small, small_name);
  };
  if (duration >= 24h - 30s) return in_units(24h, 'd', 1h, 'h');
  if (duration >= 1h - 500ms) return in_units(1h, 'h', 1min, 'm');
  return duration >= 1min - 500ms ? in_units(1min, 'm', 1s, 's') : fmt::format("{}s", (duration + 500ms) / 1s);
}

std::string FormatDuration(Nanos duration) {
  if (duration == Nanos(0)) return "0s";
  // No weeks: earlier releases cannot read them.
  const auto unit = std::find_if(kDurationUnits.begin() + 1, kDurationUnits.end(),
                                 [duration](const DurationUnit& u) { return duration.count() % u.nanos == 0; });
  return fmt::format("{}{}", duration.count() / unit->nanos, unit->names.front());
}

}  // namespace picket
