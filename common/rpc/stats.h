// What a server has answered so far, by method. Counted by RpcServer, on its executor.
#pragma once

#include <cstdint>
#include <map>

#include "common/base/error.h"
#include "common/env/durations.h"
#include "proto/rpc.pb.h"

namespace picket {

struct RpcMethodStats {
  Durations answered;           // from a request's arrival to its answer
  uint64_t received_bytes = 0;  // payloads of requests that were done, without their headers
  uint64_t sent_bytes = 0;      // payloads of answers
  uint64_t local_bytes = 0;     // the part of both that went through the local socket
  std::map<Code, uint64_t> refused;
};
// The methods that are served, and METHOD_UNKNOWN for all others.
using RpcStats = std::map<proto::Method, RpcMethodStats>;

}  // namespace picket
