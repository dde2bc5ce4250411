// How a chunk is, by what is known of its replicas. Pure: the one judge of what fsck, explain and the metrics say.
//
// 1. A chunk is read from replicas that readers may be sent to (replica_judge, IsReadable); nothing else counts.
// 2. With none of them it is LOST only if no server that is away may have one: merely absent is MISSING.
// 3. An open chunk is never LOST: what becomes of it is lease recovery's to say (F20).
#pragma once

#include <cstddef>
#include <string_view>

#include "proto/fsck.pb.h"

namespace picket {

struct ChunkStanding {
  bool sealed = true;
  bool stopped = false;  // INTEGRITY
  size_t goal = 0;
  size_t readable = 0;
  size_t unclean = 0;       // of the granted set, on live servers that have restarted since (F4)
  bool may_return = false;  // with a server that is away
};
proto::Health::State JudgeHealth(const ChunkStanding& chunk);

// "healthy", "under goal", …
std::string_view HealthName(proto::Health::State state);
constexpr int kHealthStates = proto::Health::State_ARRAYSIZE;

}  // namespace picket
