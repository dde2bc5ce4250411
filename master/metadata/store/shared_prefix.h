// For long paths that mostly differ near their ends. Pure.
#pragma once

#include <algorithm>
#include <cstring>
#include <string_view>

namespace picket {

inline size_t SharedPrefixSize(std::string_view a, std::string_view b) {
  constexpr size_t kStride = 64;
  const size_t most = std::min(a.size(), b.size());
  size_t size = 0;
  while (size + kStride <= most && std::memcmp(&a[size], &b[size], kStride) == 0) size += kStride;
  while (size < most && a[size] == b[size]) ++size;
  return size;
}

}  // namespace picket
