// What a chunkserver may let go for good: only the master knows that nobody will miss it. Pure.
#pragma once

#include <functional>

#include "common/base/ids.h"
#include "common/env/task.h"
#include "proto/records.pb.h"

namespace picket {

// A tombstone of this chunk (F21). `record` null: there is none. Without a record nothing is ordered for a
// chunk any more, unless it is being made just now. Nor is a whole replica of a coded chunk ever ordered again.
bool MayForgetTombstone(const record::Chunk* record, bool being_made);

// A replica whose time in quarantine is over: the chunk is gone, or enough replicas count without it (D16).
// `good_replicas`: Redundancy::Count of those that are valid in their session. A coded chunk needs all its fragments.
bool MayLeaveQuarantine(const record::Chunk* record, size_t good_replicas);

// Whether all durable changes are in the metadata archive. It may wait briefly. Nothing leaves quarantine before the
// change that freed it is archived (I452).
using ArchiveBarrier = std::function<Task<bool>()>;

}  // namespace picket
