#include "common/base/printable.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "common/base/check.h"
#include "common/base/utf8.h"

namespace picket {
namespace {

// One character, or one byte that does not begin a valid sequence.
struct Character {
  std::string_view bytes;
  bool valid = false;
  uint32_t code = 0;

  bool control() const {
    const bool c0_or_c1 = code < 0x20 || (code >= 0x7F && code < 0xA0);
    const bool separator_or_bidi = code == 0x061C || code == 0x200E || code == 0x200F ||
                                   (code >= 0x2028 && code <= 0x202E) || (code >= 0x2066 && code <= 0x2069);
    return valid && (c0_or_c1 || separator_or_bidi);
  }

  // Also what Unicode renders as nothing (Default_Ignorable_Code_Point), except the variation selectors of emoji.
  bool needs_escape() const {
    static constexpr std::pair<uint32_t, uint32_t> kInvisible[] = {
        {0x00AD, 0x00AD}, {0x034F, 0x034F},   {0x115F, 0x1160},   {0x17B4, 0x17B5},  {0x180B, 0x180F},
        {0x200B, 0x200F}, {0x2060, 0x206F},   {0x3164, 0x3164},   {0xFEFF, 0xFEFF},  {0xFFA0, 0xFFA0},
        {0xFFF0, 0xFFFB}, {0x1BCA0, 0x1BCA3}, {0x1D173, 0x1D17A}, {0xE0000, 0xE0FFF}};
    const auto contains = [this](const auto& range) { return code >= range.first && code <= range.second; };
    return control() || (valid && code >= 0x80 && std::ranges::any_of(kInvisible, contains));
  }
};

// REQUIRES: `text` is not empty.
Character TakeCharacter(std::string_view* text) {
  static constexpr uint8_t kLeadBits[] = {0, 0x7F, 0x1F, 0x0F, 0x07};
  const size_t size = Utf8SequenceLength(*text);
  Character c{text->substr(0, std::max<size_t>(size, 1)), size > 0};
  c.code = static_cast<uint8_t>(c.bytes[0]) & kLeadBits[size];
  for (const char byte : c.bytes.substr(1)) c.code = c.code << 6 | (static_cast<uint8_t>(byte) & 0x3F);
  text->remove_prefix(c.bytes.size());
  return c;
}

void AppendHexEscapes(std::string* out, std::string_view bytes) {
  for (const char byte : bytes) *out += fmt::format("\\x{:02x}", static_cast<uint8_t>(byte));
}

bool IsContinuationByte(char byte) { return (static_cast<uint8_t>(byte) & 0xC0) == 0x80; }

// Above U+FFFF, JSON takes a surrogate pair, which TOML forbids.
std::string EscapeCodePoints(std::string_view text, bool surrogates) {
  std::string out;
  while (!text.empty()) {
    if (const Character c = TakeCharacter(&text); !c.needs_escape()) {
      out += c.bytes;
    } else if (c.code < 0x10000) {
      out += fmt::format("\\u{:04x}", c.code);
    } else if (surrogates) {
      out += fmt::format("\\u{:04x}\\u{:04x}", 0xD800 + ((c.code - 0x10000) >> 10), 0xDC00 + (c.code & 0x3FF));
    } else {
      out += fmt::format("\\U{:08x}", c.code);
    }
  }
  return out;
}

}  // namespace

bool IsPrintable(std::string_view text) {
  while (!text.empty()) {
    if (const Character c = TakeCharacter(&text); !c.valid || c.control()) return false;
  }
  return true;
}

std::string Printable(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const Character c = TakeCharacter(&text);
    if (c.valid && !c.needs_escape()) {
      out += c.bytes;
    } else if (c.code == '\n' || c.code == '\t' || c.code == '\r') {
      out += c.code == '\n' ? "\\n" : c.code == '\t' ? "\\t" : "\\r";
    } else {
      AppendHexEscapes(&out, c.bytes);
    }
  }
  return out;
}

std::string WithValidUtf8(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    if (const Character c = TakeCharacter(&text); c.valid) {
      out += c.bytes;
    } else {
      AppendHexEscapes(&out, c.bytes);
    }
  }
  return out;
}

std::string WithUnicodeEscapes(std::string_view text) { return EscapeCodePoints(text, /*surrogates=*/true); }

std::string WithTomlEscapes(std::string_view text) { return EscapeCodePoints(text, /*surrogates=*/false); }

std::string Abbreviated(std::string_view text, size_t max_bytes) {
  constexpr size_t kMarkerBytesMax = 40;
  PICKET_CHECK(max_bytes >= 64);
  if (text.size() <= max_bytes) return std::string(text);
  size_t head = (max_bytes - kMarkerBytesMax) / 2;
  size_t tail = text.size() - head;
  for (int i = 0; i < 3 && IsContinuationByte(text[head]); ++i) --head;
  for (int i = 0; i < 3 && IsContinuationByte(text[tail]); ++i) ++tail;
  return fmt::format("{}[... {} bytes ...]{}", text.substr(0, head), tail - head, text.substr(tail));
}

std::string AbbreviatedMessage(std::string_view message, size_t max_bytes) {
  if (message.size() <= max_bytes) return std::string(message);
  std::string out;
  while (!message.empty()) {
    const size_t end = std::min(message.find(' '), message.size() - 1) + 1;
    out += Abbreviated(message.substr(0, end));
    message.remove_prefix(end);
  }
  return Abbreviated(out, max_bytes);
}

}  // namespace picket
