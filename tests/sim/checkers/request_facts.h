// What a request to a chunkserver says of itself: the tokens that the fence compares.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/ids.h"
#include "proto/rpc.pb.h"

namespace picket::sim {

struct RequestFacts {
  proto::Method method = proto::METHOD_UNKNOWN;
  ChunkId chunk;
  Version version;         // of an order: the mark that it raises, or names
  Version from;            // of an order that raises a mark
  Generation generation;   // 0: it has none
  Incarnation target;      // the boot of the receiver that is meant
  uint32_t epoch = 0;      // of an order: its master's; 0: no order
};

// Nothing for a method that changes nothing, and for a body that does not parse.
std::optional<RequestFacts> FactsOf(proto::Method method, const std::string& body);

// Requests by which somebody who was paused and comes back late could change something, at a chunkserver or at
// the master.
bool ChangesSomething(proto::Method method);

}  // namespace picket::sim
