#include "common/base/base64.h"

#include <cstdint>

namespace picket {
namespace {

constexpr std::string_view kBase64Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view kBase64UrlDigits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

std::string EncodeUnpadded(std::string_view bytes, std::string_view digits) {
  std::string out;
  uint32_t group = 0;
  int bits = 0;
  for (const char c : bytes) {
    group = group << 8 | static_cast<unsigned char>(c);
    for (bits += 8; bits >= 6; bits -= 6) out += digits[group >> (bits - 6) & 63];
  }
  if (bits > 0) out += digits[group << (6 - bits) & 63];
  return out;
}

std::optional<std::string> DecodeUnpadded(std::string_view text, std::string_view digits) {
  std::string out;
  uint32_t group = 0;
  int bits = 0;
  for (const char c : text) {
    const size_t digit = digits.find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    group = group << 6 | static_cast<uint32_t>(digit);
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    out += static_cast<char>(group >> bits & 0xFF);
  }
  return out;
}

}  // namespace

std::string ToBase64(std::string_view bytes) {
  std::string text = EncodeUnpadded(bytes, kBase64Digits);
  while (text.size() % 4 != 0) text += '=';
  return text;
}

std::optional<std::string> FromBase64(std::string_view text) {
  if (text.size() % 4 != 0) return std::nullopt;
  for (int i = 0; i < 2 && text.ends_with('='); ++i) text.remove_suffix(1);
  return DecodeUnpadded(text, kBase64Digits);
}

std::string Base64Url(std::string_view bytes) { return EncodeUnpadded(bytes, kBase64UrlDigits); }

std::optional<std::string> FromBase64Url(std::string_view text) { return DecodeUnpadded(text, kBase64UrlDigits); }

}  // namespace picket
