// The quantities that a quota limits.
#pragma once

#include <cstdint>

namespace picket {

// Sums are exact modulo 2^64, so additions and subtractions may come in any order.
struct QuotaUse {
  uint64_t names = 0;
  uint64_t bytes = 0;  // of all replicas
  uint64_t size = 0;   // of one replica; only files in a volume count

  QuotaUse& operator+=(const QuotaUse& more) {
    names += more.names;
    bytes += more.bytes;
    size += more.size;
    return *this;
  }
  QuotaUse& operator-=(const QuotaUse& less) {
    names -= less.names;
    bytes -= less.bytes;
    size -= less.size;
    return *this;
  }
  bool operator==(const QuotaUse&) const = default;
};

}  // namespace picket
