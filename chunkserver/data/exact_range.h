// Cuts the response to a small READ down to the bytes that were asked for.
//
// I1207  A range gets a checksum of its own only if the blocks around it match theirs.
#pragma once

#include "common/env/env.h"
#include "common/rpc/client.h"
#include "proto/data.pb.h"

namespace picket::cs {

// `reply` has whole blocks. It is returned as it is if they cannot be read or are damaged, so that the reader finds
// and reports that as for any other read. `request` outlives the task.
Task<RpcReply> CutToExactRange(Env* env, const proto::ReadRequest* request, RpcReply reply);

}  // namespace picket::cs
