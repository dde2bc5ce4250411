// Bytes as hexadecimal text. For numbers, see ToHex in ids.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace picket {

// Two lower-case digits for each byte.
std::string BytesToHex(std::string_view bytes);
// Accepts either case. Nothing if `text` is not pairs of digits.
std::optional<std::string> BytesFromHex(std::string_view text);

}  // namespace picket
