#include "client/gateway/hdfs/block_relay.h"

#include <algorithm>

#include "client/gateway/hdfs/wire.h"
#include "common/base/block.h"
#include "common/env/payload_relay.h"
#include "common/rpc/congestion.h"
#include "common/rpc/peer_policy.h"
#include "proto/data.pb.h"

namespace picket::gateway {
namespace {

constexpr uint64_t kRelayedPacketBytes = kMaxFramePayload;
constexpr uint64_t kRelayAheadBytes = 4 * kRelayedPacketBytes;

Frame ReadFrame(const ChunkPlace& chunk, const ReplicaPlace& replica, uint64_t offset) {
  proto::ReadRequest read;
  read.set_chunk(chunk.chunk.value);
  read.set_version(chunk.version.value);
  if (chunk.token) *read.mutable_token() = *chunk.token;
  read.set_fragment(chunk.StoredAs(replica).value);
  read.set_offset(offset);
  read.set_length(kRelayedPacketBytes);
  proto::RpcHeader header;
  header.set_id(offset + 1);
  header.set_method(proto::READ);
  header.set_timeout_ms(peer_policy::kReadTimeout / 1ms);
  header.set_body(read.SerializeAsString());
  return {header.SerializeAsString(), Payload()};
}

// The checksums for Java, if this is the whole answer to the read at `offset`.
std::optional<std::string> CrcsOfAnswer(const PayloadRelay::Head& head, uint64_t offset) {
  proto::RpcHeader header;
  proto::ReadResponse answer;
  if (!header.ParseFromString(head.header) || header.has_error() || !answer.ParseFromString(header.body()) ||
      answer.offset() != offset || head.payload_size != kRelayedPacketBytes ||
      answer.block_crcs_size() != kRelayedPacketBytes / kBlockSize) {
    return std::nullopt;
  }
  std::string crcs;
  for (const uint32_t crc : answer.block_crcs()) AppendBigEndian32(crc, &crcs);
  return crcs;
}

Task<Status> RelayFrom(Context& context, ByteStream& stream, const ChunkPlace& chunk, const ReplicaPlace* replica,
                       uint64_t end, hadoop::PacketHeader* packet) {
  // Relaying only saves CPU. On a slow path the ordinary reader is as fast, and survives pauses and lost connections.
  if (Congestion::Of(context.env).Allowance(replica->endpoint, context.env.Now()) > 0ns) co_return Status();
  end = std::min(end, chunk.length);
  end -= end % kRelayedPacketBytes;
  const auto conn = co_await context.env.net().Connect(replica->endpoint, peer_policy::kSilence);
  auto* const relay = conn ? dynamic_cast<PayloadRelay*>(conn->get()) : nullptr;
  if (relay == nullptr) co_return Status();
  auto offset = static_cast<uint64_t>(packet->offset());
  for (uint64_t asked = offset; offset < end; offset += kRelayedPacketBytes) {
    // Several requests at once wake the chunkserver once.
    const bool refill = asked - offset <= kRelayAheadBytes / 2;
    for (; refill && asked < std::min(end, offset + kRelayAheadBytes); asked += kRelayedPacketBytes) {
      (*conn)->Send(ReadFrame(chunk, *replica, asked));
    }
    const auto head = co_await relay->RecvHead(peer_policy::kSilence);
    const auto crcs = head ? CrcsOfAnswer(*head, offset) : std::nullopt;
    if (!crcs) break;
    packet->set_length(kRelayedPacketBytes);
    stream.Send(PacketHead(*packet, *crcs));
    stream.ExpireAfter(context.options.idle_timeout);
    const Mono begun = context.env.Now();
    const Status relayed = co_await relay->RelayPayload(stream.conn(), peer_policy::kReadTimeout);
    if (!relayed) co_return Fail(Code::kConnectionLost, relayed.error().message);
    stream.NeverExpire();
    packet->set_offset(static_cast<int64_t>(offset + kRelayedPacketBytes));
    packet->set_sequence(packet->sequence() + 1);
    context.counters.bytes_read += kRelayedPacketBytes;
    context.counters.bytes_relayed += kRelayedPacketBytes;
    if (context.env.Now() - begun >= peer_policy::kSilence) break;
  }
  co_return Status();
}

}  // namespace

Task<Status> RelayPackets(Context& context, ByteStream& stream, const ChunkPlace& chunk, ServerId server, uint64_t end,
                          hadoop::PacketHeader* packet) {
  if (!chunk.code) {
    const auto replica = std::ranges::find(chunk.replicas, server, &ReplicaPlace::server);
    if (!chunk.sealed || replica == chunk.replicas.end()) co_return Status();
    co_return co_await RelayFrom(context, stream, chunk, &*replica, end, packet);
  }
  const FragmentLayout layout(*chunk.code, chunk.length);
  for (auto offset = static_cast<uint64_t>(packet->offset());
       offset + kRelayedPacketBytes <= std::min(end, chunk.length);) {
    const auto holder = std::ranges::find_if(chunk.replicas, [&](const ReplicaPlace& replica) {
      return replica.fragment && !replica.last_choice && StoresPiece(chunk, replica, offset);
    });
    if (holder == chunk.replicas.end()) break;
    offset = std::min(end, layout.Begin(holder->fragment_index + 1));
    PICKET_CO_TRY(co_await RelayFrom(context, stream, chunk, &*holder, offset, packet));
    if (static_cast<uint64_t>(packet->offset()) != offset) break;
  }
  co_return Status();
}

}  // namespace picket::gateway
