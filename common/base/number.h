// Numbers in text. std only.
#pragma once

#include <charconv>
#include <concepts>
#include <optional>
#include <string_view>

namespace picket {

// Nothing unless all of `text` is one number that fits in T. It may have no white space, '+' or "0x".
template <std::integral T>
std::optional<T> ParseNumber(std::string_view text, int base = 10) {
  T number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace picket
