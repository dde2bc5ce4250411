// Large reads of a sealed chunk by Java: whole MiBs pass from the chunkserver to the client with their stored
// checksums, and are neither copied nor verified by the gateway. The client verifies them. Runs on one executor.
#pragma once

#include "client/core/session/location_cache.h"
#include "client/gateway/base/byte_stream.h"
#include "client/gateway/base/context.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

inline constexpr uint64_t kMinRelayBytes = 4 << 20;  // which repays a connection of its own

// Sends packets from `packet`'s offset and sequence number on, up to `end` at most, and advances both. If the replica
// fails or is slow between two packets, it just stops. An error has closed `stream`.
// A coded chunk comes from the holders of its data fragments in turn, whatever `server` is.
// REQUIRES: the offset is a multiple of 1 MiB.
Task<Status> RelayPackets(Context& context, ByteStream& stream, const ChunkPlace& chunk, ServerId server, uint64_t end,
                          hadoop::PacketHeader* packet);

}  // namespace picket::gateway
