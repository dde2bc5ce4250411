// Which uploads a gateway collects in memory, to write them with one put.
#pragma once

#include <cstddef>
#include <cstdint>

#include "client/core/session/reserve_buffers.h"
#include "client/gateway/base/stream_pool.h"
#include "common/env/net.h"

namespace picket::gateway {

// True if the file is small enough, and `reserve` now holds its memory. Otherwise it is to be streamed.
inline bool ReserveWholeFile(const ReserveBuffers& reserve, uint64_t bytes) {
  if (bytes > kMaxPutPayload) return false;
  const size_t buffers = (bytes + StreamPool::kBufferBytes - 1) / StreamPool::kBufferBytes;
  if (reserve(buffers) >= buffers) return true;
  reserve(1);
  return false;
}

}  // namespace picket::gateway
