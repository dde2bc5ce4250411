#include "client/cli/fs/value_text.h"

#include <fmt/format.h>

#include "common/base/base64.h"
#include "common/base/hex.h"

namespace picket::cli {

std::optional<ValueEncoding> ValueEncodingOf(std::string_view word) {
  if (word == "text") return ValueEncoding::kText;
  if (word == "hex") return ValueEncoding::kHex;
  if (word == "base64") return ValueEncoding::kBase64;
  return std::nullopt;
}

std::string ValueText(std::string_view value, ValueEncoding encoding) {
  if (encoding == ValueEncoding::kText) return fmt::format("\"{}\"", value);
  if (encoding == ValueEncoding::kBase64) return "0s" + ToBase64(value);
  return "0x" + BytesToHex(value);
}

std::optional<std::string> ParseValue(std::string_view text) {
  if (text.size() >= 2 && text.starts_with('"') && text.ends_with('"')) {
    return std::string(text.substr(1, text.size() - 2));
  }
  if (text.starts_with("0x") || text.starts_with("0X")) return BytesFromHex(text.substr(2));
  if (text.starts_with("0s") || text.starts_with("0S")) return FromBase64(text.substr(2));
  return std::string(text);
}

}  // namespace picket::cli
