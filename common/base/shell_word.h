// Quoting for the command lines that messages suggest. Names are chosen by other users, and people paste these lines.
#pragma once

#include <string>
#include <string_view>

namespace picket {

// `text` as one word of a POSIX shell: unchanged if it is plain, else in single quotes.
inline std::string ShellWord(std::string_view text) {
  constexpr std::string_view kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:@%,=";
  if (!text.empty() && text.find_first_not_of(kPlain) == std::string_view::npos) return std::string(text);
  std::string out = "'";
  for (const char c : text) {
    if (c == '\'') out += "'\\'";
    out += c;
  }
  return out + "'";
}

}  // namespace picket
