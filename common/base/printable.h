// Makes text from users and peers safe for terminals, logs and messages.
//
// A control character is one that a terminal acts on or that reorders the text around it: C0, DEL, C1, the line and
// paragraph separators, and Unicode's bidirectional controls.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace picket {

// True if `text` is valid UTF-8 without control characters.
bool IsPrintable(std::string_view text);

// Writes control characters, invisible characters and invalid bytes as \n, \r, \t or \xNN. The result is printable.
std::string Printable(std::string_view text);

// Writes invalid bytes as \xNN and keeps everything else. The result fits a Protobuf string field.
std::string WithValidUtf8(std::string_view text);

// Writes control and invisible characters as \uNNNN, as JSON does. Invalid bytes are kept.
std::string WithUnicodeEscapes(std::string_view text);
// The same for a TOML string.
std::string WithTomlEscapes(std::string_view text);

// At most `max_bytes` of `text`: a longer one loses its middle, and says how much. Never cuts inside a character.
// REQUIRES: max_bytes >= 64.
std::string Abbreviated(std::string_view text, size_t max_bytes = 256);

// Abbreviated for a sentence. Very long words, such as paths, are cut first, so that the text between them survives.
std::string AbbreviatedMessage(std::string_view message, size_t max_bytes);

}  // namespace picket
