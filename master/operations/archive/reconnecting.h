// Repeats a read that the network spoiled, so that one such fault does not make the last archive copy look lost.
#pragma once

#include <type_traits>

#include "common/rpc/client.h"

namespace picket {

// `call` returns a Task of a Result, and must be safe to repeat. A server that is down is not asked again.
template <class Call>
std::invoke_result_t<Call> Reconnecting(Call call) {
  constexpr int kAttempts = 5;
  for (int attempt = 1;; ++attempt) {
    auto result = co_await call();
    if (result || attempt == kAttempts) co_return result;
    // The server proof travels in the payload, which has no checksum. If it is damaged on the way, it is denied.
    const Code code = result.error().code;
    if (code != Code::kConnectionLost && code != Code::kPermissionDenied) co_return result;
  }
}

}  // namespace picket
