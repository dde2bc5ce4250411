// Timelines order the histories of one cluster's metadata (docs/protocol/fencing.md#timelines). Epochs cannot: a
// history that a restore has replaced may go on counting them.
#pragma once

#include <cstdint>

#include "common/base/error.h"

namespace picket {

class MetaDatabase;

// The wall clock orders timelines that know nothing of each other, such as two restores of one backup.
uint64_t TimelineAbove(uint64_t timeline, int64_t wall_ns);

// The timeline of the next activation; 0 for the cluster's first.
Result<uint64_t> ReadTimeline(const MetaDatabase& database);

// Begins a new timeline, durably, and returns it. Blocks. REQUIRES: the master is stopped, and follows no open journal.
// The row is not logged: a further revision would make the metadata seem to include a change that they have lost.
Result<uint64_t> BeginTimeline(MetaDatabase* database, int64_t wall_ns);

}  // namespace picket
