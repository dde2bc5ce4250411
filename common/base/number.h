// Numbers in text. std only.
#pragma once

#include <charconv>
#include <concepts>
#include <optional>
#include <string_view>

namespace picket {

// Nothing unless all of `text` is one number that fits in T. It may have no white space, '+' or "0x".
// An integer may be given a base other than 10. A floating-point number may be "inf" or "nan".
template <class T, std::same_as<int>... Base>
std::optional<T> ParseNumber(std::string_view text, Base... base) {
  T number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base...);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace picket
