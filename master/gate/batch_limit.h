// Limits FILE_BATCH before it is rewritten or parsed: two bytes of it can stand for a message of several hundred.
#pragma once

#include "common/rpc/server.h"

namespace picket {

inline constexpr int kMaxFilesInBatch = 64;

// kInvalidArgument if `request` is a FILE_BATCH with more files, or a malformed one.
Status CheckBatchLimit(const RpcRequest& request);

}  // namespace picket
