// Bytes as Base64 (RFC 4648).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace picket {

// With the standard alphabet and padding (section 4).
std::string ToBase64(std::string_view bytes);
// Nothing if `text` has other characters or lacks its padding.
std::optional<std::string> FromBase64(std::string_view text);

// With the alphabet for URLs, and without padding (section 5).
std::string Base64Url(std::string_view bytes);
// Nothing if `text` has other characters, or a length that no encoding has. Bits that do not fill a byte are dropped.
std::optional<std::string> FromBase64Url(std::string_view text);

}  // namespace picket
