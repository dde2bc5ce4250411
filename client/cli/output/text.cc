#include "client/cli/output/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <ctime>
#include <vector>

#include "common/base/shell_word.h"
#include "common/base/utf8.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

// The code point of a well-formed sequence.
uint32_t CodePoint(std::string_view sequence) {
  static constexpr uint8_t kLeadBits[] = {0, 0x7F, 0x1F, 0x0F, 0x07};
  uint32_t code = static_cast<uint8_t>(sequence[0]) & kLeadBits[sequence.size()];
  for (char c : sequence.substr(1)) code = code << 6 | (static_cast<uint8_t>(c) & 0x3F);
  return code;
}

// Control characters, line separators, and the code points that Unicode says to render as nothing
// (Default_Ignorable_Code_Point), except the variation selectors that emoji need.
bool IsControl(uint32_t code) {
  static constexpr std::pair<uint32_t, uint32_t> kRanges[] = {
      {0x0000, 0x001F}, {0x007F, 0x009F}, {0x00AD, 0x00AD},   {0x034F, 0x034F},   {0x061C, 0x061C},
      {0x115F, 0x1160}, {0x17B4, 0x17B5}, {0x180B, 0x180F},   {0x200B, 0x200F},   {0x2028, 0x202E},
      {0x2060, 0x206F}, {0x3164, 0x3164}, {0xFEFF, 0xFEFF},   {0xFFA0, 0xFFA0},   {0xFFF0, 0xFFFB},
      {0x1BCA0, 0x1BCA3}, {0x1D173, 0x1D17A}, {0xE0000, 0xE0FFF}};
  for (const auto& [first, last] : kRanges) {
    if (code <= last) return code >= first;
  }
  return false;
}

bool IsContinuationByte(char c) { return (static_cast<uint8_t>(c) & 0xC0) == 0x80; }

std::string Strftime(const tm& when, const char* format) {
  std::array<char, 128> text{};
  const size_t n = strftime(text.data(), text.size(), format, &when);
  return std::string(text.data(), n);
}

constexpr int64_t kNsPerSecond = 1'000'000'000;

int64_t SecondsFloor(int64_t ns) { return ns / kNsPerSecond - (ns % kNsPerSecond < 0 ? 1 : 0); }

}  // namespace

std::string Escaped(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const size_t n = Utf8SequenceLength(text);
    const uint32_t code = n > 0 ? CodePoint(text.substr(0, n)) : 0;
    if (n > 0 && !IsControl(code)) {
      out += text.substr(0, n);
    } else if (n == 1 && (code == '\n' || code == '\t' || code == '\r')) {
      out += code == '\n' ? "\\n" : code == '\t' ? "\\t" : "\\r";
    } else {
      for (char c : text.substr(0, std::max<size_t>(n, 1))) out += fmt::format("\\x{:02x}", static_cast<uint8_t>(c));
    }
    text.remove_prefix(std::max<size_t>(n, 1));
  }
  return out;
}

std::string EscapedLines(std::string_view text) {
  std::string out;
  for (size_t end = 0; (end = text.find_first_of("\n\t")) != std::string_view::npos; text.remove_prefix(end + 1)) {
    out += Escaped(text.substr(0, end));
    out += text[end];
  }
  return out + Escaped(text);
}

std::string EscapedJson(std::string_view json) {
  std::string out;
  while (!json.empty()) {
    const size_t n = std::max<size_t>(Utf8SequenceLength(json), 1);
    const uint32_t code = CodePoint(json.substr(0, n));
    // Inside strings the serializer has escaped C0 already; what is left of it is layout.
    if (code < 0x20 || !IsControl(code)) {
      out += json.substr(0, n);
    } else if (code < 0x10000) {
      out += fmt::format("\\u{:04x}", code);
    } else {
      out += fmt::format("\\u{:04x}\\u{:04x}", 0xD800 + ((code - 0x10000) >> 10), 0xDC00 + (code & 0x3FF));
    }
    json.remove_prefix(n);
  }
  return out;
}

std::string ShellQuoted(std::string_view word) {
  if (Escaped(word) == word) return ShellWord(word);
  std::string out;
  for (const char c : word) {
    if (c == '\'' || c == '\\') out += '\\';
    out += c;
  }
  return "$'" + Escaped(out) + "'";
}

std::string Abbreviated(std::string_view text, size_t max_bytes) {
  if (text.size() <= max_bytes) return std::string(text);
  size_t head = max_bytes / 2;
  size_t tail = text.size() - max_bytes / 2;
  for (int i = 0; i < 3 && head > 0 && IsContinuationByte(text[head]); ++i) --head;
  for (int i = 0; i < 3 && tail < text.size() && IsContinuationByte(text[tail]); ++i) ++tail;
  return fmt::format("{}[... {} bytes ...]{}", text.substr(0, head), tail - head, text.substr(tail));
}

std::string HumanBytes(uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{}", bytes);
  static constexpr std::string_view kUnits = "KMGTPE";
  double value = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  // 1023.95 would be printed as 1024.0.
  while (value >= 1023.95 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  const bool whole = value == static_cast<double>(static_cast<uint64_t>(value)) && value >= 10;
  return whole ? fmt::format("{:.0f} {}", value, kUnits[unit]) : fmt::format("{:.1f} {}", value, kUnits[unit]);
}

std::optional<uint64_t> ParseBytes(std::string_view text) {
  const auto bytes = ParseSize(text);
  return bytes ? std::optional(*bytes) : std::nullopt;
}

std::string PermissionText(uint32_t mode) {
  std::string text = "rwxrwxrwx";
  for (int bit = 0; bit < 9; ++bit) {
    if ((mode >> (8 - bit) & 1) == 0) text[static_cast<size_t>(bit)] = '-';
  }
  if (mode & 01000) text[8] = text[8] == 'x' ? 't' : 'T';
  return text;
}

std::string UtcTime(int64_t unix_ns) {
  const int64_t seconds = SecondsFloor(unix_ns);
  const int64_t fraction = unix_ns - seconds * kNsPerSecond;
  std::string text = UtcTime(unix_ns, "%Y-%m-%dT%H:%M:%S");
  if (fraction != 0) text += fmt::format(".{:09}", fraction);
  return text + "Z";
}

std::string UtcTime(int64_t unix_ns, const char* format) {
  const time_t seconds = SecondsFloor(unix_ns);
  tm when{};
  gmtime_r(&seconds, &when);
  return Strftime(when, format);
}

std::string LocalTime(int64_t unix_ns, const char* format) {
  const time_t seconds = SecondsFloor(unix_ns);
  tm when{};
  localtime_r(&seconds, &when);
  return Strftime(when, format);
}

std::string TokenText(uint64_t token) {
  if (token == 0) return "-";
  return fmt::format("{}.{}", token >> 32, token & 0xFFFFFFFF);
}

std::string DurationText(int64_t seconds) {
  if (seconds < 60) return fmt::format("{} s", seconds);
  if (seconds < 3600) return fmt::format("{}:{:02}", seconds / 60, seconds % 60);
  return fmt::format("{}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
}

std::optional<uint64_t> ParseHexId(std::string_view text) {
  uint64_t id = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id, 16);
  if (text.size() != 16 || error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return id;
}

std::string HexId(uint64_t id) { return fmt::format("{:016x}", id); }

int EditDistance(std::string_view a, std::string_view b) {
  std::vector<int> before(b.size() + 1), last(b.size() + 1), row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) last[j] = static_cast<int>(j);
  for (size_t i = 1; i <= a.size(); ++i) {
    row[0] = static_cast<int>(i);
    for (size_t j = 1; j <= b.size(); ++j) {
      row[j] = std::min({last[j] + 1, row[j - 1] + 1, last[j - 1] + (a[i - 1] != b[j - 1])});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) row[j] = std::min(row[j], before[j - 2] + 1);
    }
    before.swap(last);
    last.swap(row);
  }
  return last[b.size()];
}

}  // namespace picket::cli
