// Patterns over remote paths, as in `hdfs dfs`: `*`, `?`, `[a-z]`, `[^a]`, `{a,b}`, and `\` before a
// character takes it literally.
// Pure: strings in, strings out.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace picket::cli {

enum class Globbing : uint8_t {
  kOff,     // every argument is a name, backslashes included
  kShell,   // only a dot matches a leading dot, and a pattern without a match is a name
  kHadoop,  // wildcards match a leading dot, and a pattern is never a name
};

// True if the text has a pattern character that is not escaped.
bool HasPattern(std::string_view text);

// The text with each `\c` replaced by `c`.
std::string Unescaped(std::string_view text);

inline constexpr size_t kMaxBraceGroups = 128;
inline constexpr size_t kMaxBraceAlternatives = 4096;
// Whether ExpandBraces stays within these limits. Takes linear time.
bool FitsBraceLimits(std::string_view pattern);

// "a{b,c{d,e}}" → "ab", "acd", "ace". Unbalanced braces are literal.
std::vector<std::string> ExpandBraces(std::string_view pattern);

// Whether a name (no slashes) matches a pattern that has no braces left.
bool MatchesPattern(std::string_view pattern, std::string_view name, Globbing globbing = Globbing::kShell);

}  // namespace picket::cli
