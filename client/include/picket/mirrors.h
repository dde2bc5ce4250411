// What `picket mirror` tells the masters of its two directories, for their status. Reached through picket/client.h.
#pragma once

#include <cstdint>
#include <string>

namespace picket::client {

// The source or the destination of a mirror. In a report, what is empty or 0 stays as it is, except for `failure`.
struct MirrorEnd {
  std::string path;
  bool is_source = false;
  std::string peer = {};     // the other end, for people
  std::string pair = {};     // the same for two directories, in either direction and under any address
  std::string lock = {};     // of a destination
  uint32_t max_lag_ms = 0;   // 0: it is never late
  std::string failure = {};  // of the last round
  // Only in a listing.
  int64_t as_of_ns = 0;  // the destination has all that the source had then; 0: no round has ended
  bool promoted = false;
  bool late = false;
};

enum class MirrorEvent : uint8_t { kBegun = 1, kSucceeded, kFailed, kPromoted, kDemoted, kForgotten };

}  // namespace picket::client
