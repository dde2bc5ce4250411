#include "client/cli/fs/value_text.h"
#include "common/base/base64.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

namespace picket::cli {
namespace {

int HexDigit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

std::optional<std::string> FromHex(std::string_view text) {
  if (text.size() % 2 != 0) return std::nullopt;
  std::string out;
  for (size_t i = 0; i < text.size(); i += 2) {
    const int high = HexDigit(text[i]);
    const int low = HexDigit(text[i + 1]);
    if (high < 0 || low < 0) return std::nullopt;
    out += static_cast<char>(high << 4 | low);
  }
  return out;
}

}  // namespace

std::optional<ValueEncoding> ValueEncodingOf(std::string_view word) {
  if (word == "text") return ValueEncoding::kText;
  if (word == "hex") return ValueEncoding::kHex;
  if (word == "base64") return ValueEncoding::kBase64;
  return std::nullopt;
}

std::string ValueText(std::string_view value, ValueEncoding encoding) {
  if (encoding == ValueEncoding::kText) return fmt::format("\"{}\"", value);
  if (encoding == ValueEncoding::kBase64) return "0s" + ToBase64(value);
  std::string out = "0x";
  for (char c : value) out += fmt::format("{:02x}", static_cast<unsigned char>(c));
  return out;
}

std::optional<std::string> ParseValue(std::string_view text) {
  if (text.size() >= 2 && text.starts_with('"') && text.ends_with('"')) {
    return std::string(text.substr(1, text.size() - 2));
  }
  if (text.starts_with("0x") || text.starts_with("0X")) return FromHex(text.substr(2));
  if (text.starts_with("0s") || text.starts_with("0S")) return FromBase64(text.substr(2));
  return std::string(text);
}

}  // namespace picket::cli
