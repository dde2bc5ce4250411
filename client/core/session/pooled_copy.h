// A caller's bytes in memory that goes round.
#pragma once

#include <cstring>
#include <string_view>

#include "common/env/env.h"

namespace picket {

inline Buffer PooledCopy(Env& env, std::string_view bytes) {
  if (bytes.empty()) return Buffer();
  Buffer copy = env.Allocate(bytes.size());
  std::memcpy(copy.data(), bytes.data(), bytes.size());
  return copy;
}

}  // namespace picket
