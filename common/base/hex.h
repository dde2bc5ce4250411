// Bytes as hexadecimal text. For numbers, see ToHex in ids.h.
#pragma once

#include <string>
#include <string_view>

namespace picket {

// Two lower-case digits for each byte.
std::string BytesToHex(std::string_view bytes);

}  // namespace picket
