// Watch cursors: a position among the events, and the history that it belongs to. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "proto/records.pb.h"

namespace picket {

// After all events up to `revision`, and after the first `events` of the next revision.
struct WatchPosition {
  uint64_t revision = 0;
  uint64_t events = 0;
};

// "EPOCH-NONCE-REVISION[-EVENTS]", with the epoch in which the newest revision that the watcher has seen was made.
// REQUIRES: there is an activation.
std::string FormatCursor(const std::vector<record::Activation>& activations, WatchPosition position);

// Also accepts a revision alone. kInvalidArgument if it is neither; kHistoryLost if the history with these activations,
// which ends at `newest_revision`, does not contain it.
Result<WatchPosition> ResolveCursor(const std::vector<record::Activation>& activations, uint64_t newest_revision,
                                    std::string_view cursor);

// The next step after kHistoryLost and kCompacted.
inline constexpr std::string_view kStartWatchAgain =
    "get a new cursor, list the path again, and watch from that cursor";

}  // namespace picket
