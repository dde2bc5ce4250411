// Sends whole chunks to one chunkserver, from a client or from another chunkserver.
#pragma once

#include "common/rpc/client.h"
#include "proto/put.pb.h"

namespace picket {

inline constexpr int kMaxChunksInPut = 64;

// The response has one entry for each chunk. A single chunk is sent as PUT_CHUNK, which every release serves.
Task<Result<proto::PutChunksResponse>> CallPut(Channel* channel, const proto::PutChunksRequest& request, Buffer bytes,
                                               Nanos timeout, ProgressReport progress = {});

}  // namespace picket
