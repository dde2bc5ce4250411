#include "common/base/hex.h"

#include <absl/strings/escaping.h>

#include "common/base/number.h"

namespace picket {

std::string BytesToHex(std::string_view bytes) { return absl::BytesToHexString({bytes.data(), bytes.size()}); }

// Abseil's decoder does not check the digits before its release of 2024.
std::optional<std::string> BytesFromHex(std::string_view text) {
  if (text.size() % 2 != 0) return std::nullopt;
  std::string bytes;
  for (; !text.empty(); text.remove_prefix(2)) {
    const auto byte = ParseNumber<unsigned char>(text.substr(0, 2), 16);
    if (!byte) return std::nullopt;
    bytes += static_cast<char>(*byte);
  }
  return bytes;
}

}  // namespace picket
