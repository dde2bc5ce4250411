// picket::Error on the wire.
#pragma once

#include "common/base/error.h"
#include "proto/common.pb.h"

namespace picket {

// In both directions, each text of an error is made valid UTF-8 and abbreviated to this size.
inline constexpr size_t kMaxErrorTextBytes = 4096;

void ToProto(const Error& from, proto::Error* to);
Error FromProto(const proto::Error& from);

}  // namespace picket
