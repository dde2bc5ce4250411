// Keeps runs of zeros off the network. Callers and handlers see only whole payloads, and their checksums cover the
// zeros.
//
// A peer is sent sparse payloads only after it has set RpcHeader::accepts_sparse on that connection.
// File slices are sent as they are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/env/env.h"
#include "proto/rpc.pb.h"

namespace picket {

inline constexpr size_t kSparsePartBytes = 16 << 10;
inline constexpr size_t kLargeSparsePartBytes = 64 << 10;  // of a payload above kMaxFramePayload
static_assert(kMaxFramePayload / kSparsePartBytes <= 64 && kMaxPutPayload / kLargeSparsePartBytes <= 64);

// One bit for each part that is to be left out. None, if they are too few to pay for copying the rest.
// REQUIRES: at most kMaxPutPayload bytes.
uint64_t ZeroParts(std::string_view payload);

// Removes those parts from `payload`, and lists them in `header`.
void OmitZeros(Env& env, proto::RpcHeader* header, Payload* payload);

// The inverse. False if the header does not fit the payload.
[[nodiscard]] bool RestoreZeros(Env& env, const proto::RpcHeader& header, Payload* payload);

}  // namespace picket
