// The test for bytes that need not be sent or stored.
#pragma once

#include <cstring>
#include <string_view>

namespace picket {

// Stops at the first other byte, so it costs ordinary data next to nothing.
inline bool IsAllZeros(std::string_view bytes) {
  return bytes.empty() || (bytes.front() == '\0' && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

}  // namespace picket
