#include "common/base/printable.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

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
    if (c.valid && !c.control()) {
      out += c.bytes;
    } else if (c.code == '\n' || c.code == '\t') {
      out += c.code == '\n' ? "\\n" : "\\t";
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

std::string WithUnicodeEscapes(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    if (const Character c = TakeCharacter(&text); c.control()) {
      out += fmt::format("\\u{:04x}", c.code);
    } else {
      out += c.bytes;
    }
  }
  return out;
}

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
