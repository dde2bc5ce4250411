// A TOML file as a flat list of values: dotted key, spelling, kind and line.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"

namespace picket {

struct TomlValue {
  enum class Kind { kString, kInteger, kBool, kFloat, kStrings, kOther };  // kOther: a date, any other array
  Kind kind = Kind::kOther;
  std::string text;  // the string's content; a number or bool as TOML spells it; else what it is
  std::vector<std::string> strings;  // the elements of an array of strings
  uint32_t line = 0;
};

inline constexpr size_t kMaxTomlDepth = 16;        // of nested arrays and inline tables, and the parts of a dotted key
inline constexpr size_t kMaxTomlEntries = 10'000;  // keys, tables and array elements together
inline constexpr size_t kMaxTomlKeyBytes = 256;    // with the names of its tables

// Keys of tables are joined by dots. kInvalidArgument, with `file` and the line, for what is not TOML or beyond a limit.
// The message is one printable line.
Result<std::map<std::string, TomlValue>> ParseToml(std::string_view text, std::string_view file);

// The text between TOML's double quotes, quotes included.
std::string TomlQuote(std::string_view text);

}  // namespace picket
