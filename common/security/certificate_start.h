// When a certificate of the cluster's CA begins. Picket's own programs ignore that (I1160), but S3 clients, browsers
// and Prometheus do not, so one that was issued while the master's clock was ahead must be replaced (I1272). Pure.
#pragma once

#include <cstdint>
#include <utility>

#include "common/env/task.h"

namespace picket::pki {

// A certificate is valid for so long before it is issued, for peers whose clocks are behind.
inline constexpr Nanos kBackdating = 1h;

inline bool BeginsAfter(int64_t issued_ns, int64_t now_ns) { return issued_ns - kBackdating.count() > now_ns; }

// For a master, which knows only the serial and the end. A serial is the time of issue, except that serials stay high
// after the clock was ahead.
inline int64_t EstimateIssueTime(uint64_t serial, int64_t expires_ns, Nanos lifetime, int64_t now_ns) {
  return std::cmp_less_equal(serial, now_ns) ? static_cast<int64_t>(serial) : expires_ns - lifetime.count();
}

}  // namespace picket::pki
