// The address in a chunkserver's description.
#pragma once

#include <cstdint>

#include "common/env/env.h"
#include "proto/common.pb.h"

namespace picket {

inline Endpoint EndpointOf(const proto::Hop& hop) {
  return {hop.host(), static_cast<uint16_t>(hop.port()), ServerId(hop.server())};
}

}  // namespace picket
