// How servers come to be alike full: whose replicas weigh too much, and which move makes it better. Pure.
//
// 1. Weighed is what the replicas of a server take of its space, against the average of all that take part: those in
//    service that are there. What else fills its disk, quarantine too, would not go away by moving.
// 2. A move takes a chunk from a server above the average to one below it, one of them beyond the threshold, and
//    brings the two nearer to the average together: so moves come to an end, and never go back and forth.
// 3. It is a copy to the other server; then the chunk has one replica too many, and the excess remover takes the one
//    that it would take anyway. So it is only made when that is the one on the fuller server: the goal, and the
//    spread over racks, are kept by the same judge as always.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "common/base/ids.h"
#include "master/upkeep/replication/repair_plan.h"

namespace picket {

struct ServerWeight {
  ServerId server;
  int64_t excess_bytes = 0;  // beyond the average part of its space
  bool within = true;        // of the threshold
};
struct BalanceWeights {
  double average = 0;                 // part of the space that replicas take
  std::vector<ServerWeight> servers;  // the fullest first
  bool balanced() const;
};
// `on_the_way`: bytes that a server will have more, or less, when what is under way has ended. `threshold`: how far
// from the average a server may be, as a part of its space.
BalanceWeights WeighServers(const RepairServers& servers, const std::map<ServerId, int64_t>& on_the_way,
                            double threshold);

// Where the chunk's replica on `source` should go, if anywhere. Of a coded chunk: its replica of `fragment`.
std::optional<ServerId> PlanMove(const RepairCase& chunk, ServerId source, const BalanceWeights& weights,
                                 ChunkId fragment = {});

}  // namespace picket
