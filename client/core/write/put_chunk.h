// A whole chunk, sent once to all members of its reservation (docs/protocol/writes.md, "Small files").
#pragma once

#include <memory>

#include "client/core/session/packet.h"
#include "client/core/session/spare_channels.h"
#include "common/env/env.h"
#include "proto/client_master.pb.h"
#include "proto/data.pb.h"

namespace picket {

// Silence costs that long, and then the writer goes the ordinary way: it has every byte still.
inline constexpr Nanos kPutTimeout = 10s;

// `content` is sealed on every member on return, and durable if `sync`; it belongs to no file yet. On any failure some
// may have it: they are orphans then.
Task<Result<proto::SealResponse>> PutChunk(Env* env, std::shared_ptr<SpareChannels> spares, proto::WriteGrant reserved,
                                           Packet content, bool sync);
// Tells the watchers of the protocol that it is committed.
void TracePut(Env* env, const proto::WriteGrant& reserved, uint64_t length);

}  // namespace picket
