#include "common/base/ids.h"

#include <string_view>

#include "common/base/number.h"

namespace picket {

std::string ToHex(uint64_t v) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out(16, '0');
  for (int i = 15; i >= 0; --i, v >>= 4) out[static_cast<size_t>(i)] = kDigits[v & 15];
  return out;
}

bool FromHex(std::string_view text, uint64_t* out) {
  const auto v = ParseNumber<uint64_t>(text, 16);
  if (!v || text.size() > 16) return false;
  *out = *v;
  return true;
}

}  // namespace picket
