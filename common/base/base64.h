// Bytes as Base64, with the standard alphabet and padding (RFC 4648, section 4).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace picket {

std::string ToBase64(std::string_view bytes);
// Nothing if `text` has other characters or lacks its padding.
std::optional<std::string> FromBase64(std::string_view text);

}  // namespace picket
