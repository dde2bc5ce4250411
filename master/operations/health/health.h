// How a chunk is, by what is known of its replicas. Pure: the one judge of what fsck, explain and the metrics say.
//
// 1. A chunk is read from replicas that readers may be sent to (replica_judge, IsReadable); nothing else counts.
// 2. With none of them it is LOST only if no server that is away may have one: merely absent is MISSING.
// 3. An open chunk is never LOST: what becomes of it is lease recovery's to say (F20).
#pragma once

#include <string_view>

#include "master/chunks/state/redundancy.h"
#include "proto/fsck.pb.h"

namespace picket {

// `may_return`: a server that is away may have a replica.
proto::Health::State JudgeHealth(const record::Chunk& chunk, const Redundancy& redundancy, bool may_return);

// "healthy", "under goal", …
std::string_view HealthName(proto::Health::State state);
constexpr int kHealthStates = proto::Health::State_ARRAYSIZE;

}  // namespace picket
