// How values are spelled for people: sizes, times, modes, names with control characters.
// Pure, except that local times read the time zone.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/printable.h"

namespace picket::cli {

// Control characters, invalid UTF-8, and characters that are invisible or turn the direction of text are written as
// \n, \t or \xNN (each byte), so that a name can neither move the cursor nor end the line.
std::string Escaped(std::string_view text);
// The same, but newlines and tabs are kept.
std::string EscapedLines(std::string_view text);
// Replaces each of those characters by one question mark.
std::string Masked(std::string_view text);
// Writes those characters as \uXXXX in a serialized JSON document, which still parses to the same values.
std::string EscapedJson(std::string_view json);

// One word of a suggested command line, to be pasted into a shell: ShellWord, or $'...' for escapes.
std::string ShellQuoted(std::string_view word);

// "0 B", "1023 B", "1.0 KiB", "64 MiB", "1.5 GiB": at most one decimal place.
std::string HumanBytes(uint64_t bytes);
// The same in the spelling of `hdfs dfs`: "0", "1023", "1.0 K", "64 M".
std::string HadoopBytes(uint64_t bytes);
// For the option -h of a command that `picket dfs` has too.
std::string HumanBytesInShell(uint64_t bytes, bool hadoop_shell);

// "67108864", "64M", "64 MiB", "1.5g": the grammar of ParseSize. nullopt: not a size, or too large.
std::optional<uint64_t> ParseBytes(std::string_view text);

// "rwxr-xr-x"
std::string PermissionText(uint32_t mode);

// "2026-12-01T11:20:09.123456789Z", without the fraction when it is zero.
std::string UtcTime(int64_t unix_ns);
// `format` as for strftime.
std::string LocalTime(int64_t unix_ns, const char* format);
std::string UtcTime(int64_t unix_ns, const char* format);
// "20261201:112009", in local time. nullopt: not that form, no such time, or outside the years 1970 to 2261.
std::optional<int64_t> ParseLocalTimestamp(const std::string& text);

// "3.17": epoch and counter of a version or generation; "-" for none.
std::string TokenText(uint64_t token);

// "4 s", "2:05", "1:02:03"
std::string DurationText(int64_t seconds);

// 16 lower-case hex digits.
std::string HexId(uint64_t id);
// nullopt: not exactly such digits.
std::optional<uint64_t> ParseHexId(std::string_view text);

}  // namespace picket::cli
