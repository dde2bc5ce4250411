#include "client/cli/output/text.h"

#include <fmt/format.h>

#include <array>
#include <ctime>

#include "client/cli/output/timespec.h"
#include "common/base/number.h"
#include "common/base/shell_word.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

// Applies `escape` to everything but newlines and tabs.
std::string EscapeBetweenLayout(std::string_view text, std::string (*escape)(std::string_view)) {
  std::string out;
  for (size_t end = 0; (end = text.find_first_of("\n\t")) != std::string_view::npos; text.remove_prefix(end + 1)) {
    out += escape(text.substr(0, end));
    out += text[end];
  }
  return out + escape(text);
}

std::string Strftime(const tm& when, const char* format) {
  std::array<char, 128> text{};
  const size_t n = strftime(text.data(), text.size(), format, &when);
  return std::string(text.data(), n);
}

}  // namespace

std::string Escaped(std::string_view text) { return Printable(text); }

std::string EscapedLines(std::string_view text) { return EscapeBetweenLayout(text, Printable); }

std::string Masked(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    size_t size = 1;
    while (size < text.size() && (static_cast<uint8_t>(text[size]) & 0xC0) == 0x80) ++size;
    const std::string_view character = text.substr(0, size);
    out += character == "\\" || Escaped(character) == character ? character : "?";
    text.remove_prefix(size);
  }
  return out;
}

// Inside strings the serializer has escaped newlines and tabs already, so those that are left are layout.
std::string EscapedJson(std::string_view json) { return EscapeBetweenLayout(json, WithUnicodeEscapes); }

std::string ShellQuoted(std::string_view word) {
  if (Escaped(word) == word) return ShellWord(word);
  std::string out;
  for (const char c : word) {
    if (c == '\'' || c == '\\') out += '\\';
    out += c;
  }
  return "$'" + Escaped(out) + "'";
}

std::string HumanBytes(uint64_t bytes) { return HadoopBytes(bytes) + (bytes < 1024 ? " B" : "iB"); }

std::string HumanBytesInShell(uint64_t bytes, bool hadoop_shell) {
  return hadoop_shell ? HadoopBytes(bytes) : HumanBytes(bytes);
}

std::string HadoopBytes(uint64_t bytes) {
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
  if (mode & 04000) text[2] = text[2] == 'x' ? 's' : 'S';
  if (mode & 02000) text[5] = text[5] == 'x' ? 's' : 'S';
  if (mode & 01000) text[8] = text[8] == 'x' ? 't' : 'T';
  return text;
}

std::string UtcTime(int64_t unix_ns) {
  const int64_t fraction = TimespecOf(unix_ns).tv_nsec;
  std::string text = UtcTime(unix_ns, "%Y-%m-%dT%H:%M:%S");
  if (fraction != 0) text += fmt::format(".{:09}", fraction);
  return text + "Z";
}

std::string UtcTime(int64_t unix_ns, const char* format) {
  const time_t seconds = TimespecOf(unix_ns).tv_sec;
  tm when{};
  gmtime_r(&seconds, &when);
  return Strftime(when, format);
}

std::string LocalTime(int64_t unix_ns, const char* format) {
  const time_t seconds = TimespecOf(unix_ns).tv_sec;
  tm when{};
  localtime_r(&seconds, &when);
  return Strftime(when, format);
}

std::optional<int64_t> ParseLocalTimestamp(const std::string& text) {
  constexpr const char* kFormat = "%Y%m%d:%H%M%S";
  tm when{};
  if (strptime(text.c_str(), kFormat, &when) == nullptr || when.tm_year < 70 || when.tm_year > 361) return std::nullopt;
  when.tm_isdst = -1;
  const int64_t unix_ns = mktime(&when) * kSecondNs;
  // strptime takes short fields, and mktime turns 31 February into a day in March.
  return LocalTime(unix_ns, kFormat) == text ? std::optional(unix_ns) : std::nullopt;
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
  return text.size() == 16 ? ParseNumber<uint64_t>(text, 16) : std::nullopt;
}

std::string HexId(uint64_t id) { return fmt::format("{:016x}", id); }

}  // namespace picket::cli
