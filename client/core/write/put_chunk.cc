#include "client/core/write/put_chunk.h"

#include <algorithm>
#include <cstring>
#include <span>
#include <utility>

#include "client/core/write/write_patience.h"
#include "common/base/check.h"
#include "common/base/piece_crcs.h"
#include "common/rpc/hop.h"
#include "common/rpc/put_call.h"
#include "common/rpc/retry.h"

namespace picket {
namespace {

constexpr RetryPolicy kBusyBackoff{.initial = 200ms, .max = 2s};
constexpr int kMaxBusyAttempts = 30;

// A lost connection is not enough: the server may have closed an idle one, or restarted.
bool IsUnreachable(const Error& error) {
  return (error.code == Code::kDeadlineExceeded || error.code == Code::kUnavailable) && !IsLocalShortage(error.os_error);
}

// Any member can be the first, and it sends the bytes to each of the others. A small put takes one to which a few others
// are on their way: they share system calls there and on the way on, and a sync on each disk. Beyond that, puts are
// spread over the members, or the link of one would limit them all.
std::shared_ptr<SpareChannels::Shared> WayIn(Env* env, SpareChannels* spares, const proto::WriteGrant& reserved,
                                             bool small) {
  constexpr uint64_t kBusyBytes = 128 << 10;
  const auto busy = [spares](const proto::Hop& member) { return spares->PutBytes(member.server()); };
  for (const proto::Hop& member : reserved.chain()) {
    if (auto joined = small && busy(member) < kBusyBytes ? spares->Join(member) : nullptr) return joined;
  }
  const proto::Hop& first = *std::ranges::min_element(reserved.chain(), {}, busy);
  if (auto joined = small ? spares->Join(first) : nullptr) return joined;
  auto channel = spares->Take(first);
  if (!channel) channel = std::make_unique<Channel>(*env, EndpointOf(first));
  auto own = std::make_shared<SpareChannels::Shared>(first, std::move(channel));
  if (small) spares->Offer(own);
  return own;
}

Task<Result<proto::PutChunksResponse>> PutTogether(Env* env, SpareChannels* spares, std::span<const ReservedPut> puts) {
  const proto::WriteGrant& reserved = *puts.front().reserved;
  const auto way = WayIn(env, spares, reserved, puts.front().content.data.size() <= kBlockSize);
  proto::PutChunksRequest request;
  size_t total = 0;
  for (const ReservedPut& put : puts) {
    proto::PutChunkRequest* const chunk = request.add_chunks();
    *chunk->mutable_token() = put.reserved->token();
    chunk->set_chunk_size(put.reserved->chunk_size());
    chunk->mutable_block_crcs()->Assign(put.content.crcs.begin(), put.content.crcs.end());
    chunk->set_sync(put.sync);
    chunk->set_only_replica(reserved.chain_size() == 1);
    request.add_lengths(static_cast<uint32_t>(put.content.data.size()));
    total += put.content.data.size();
  }
  Buffer bytes = puts.size() == 1 ? puts.front().content.data : env->Allocate(total);
  for (size_t i = 0, offset = 0; puts.size() > 1 && i < puts.size(); offset += puts[i++].content.data.size()) {
    std::memcpy(bytes.data() + offset, puts[i].content.data.data(), puts[i].content.data.size());
  }
  request.set_target_incarnation(way->to.incarnation());
  for (const proto::Hop& member : reserved.chain()) {
    if (member.server() != way->to.server()) *request.add_others() = member;
  }
  spares->PutBegan(way->to.server(), total);
  auto reply = co_await CallPut(way->channel.get(), request, bytes, kPutTimeout);
  // The server had no memory for it, and has stored nothing. A stream would only cost it more.
  for (int attempt = 1; !reply && reply.error().code == Code::kWaitingFor && attempt <= kMaxBusyAttempts; ++attempt) {
    co_await env->Sleep(NextDelay(kBusyBackoff, attempt, env->Random()));
    reply = co_await CallPut(way->channel.get(), request, bytes, kPutTimeout);
  }
  spares->PutEnded(way->to.server(), total);
  if (!reply) {
    way->failed = true;
    if (IsExcusedTimeout(*env, reply.error(), reserved)) reply.error().code = Code::kConnectionLost;
    // It would have named another one in time.
    if (IsUnreachable(reply.error()) && reply.error().server == 0) reply.error().server = way->to.server();
    co_return Fail(std::move(reply).error());
  }
  if (way.use_count() == 1 && !way->failed) spares->Keep(way->to, std::move(way->channel));
  co_return reply;
}

}  // namespace

uint64_t PutLimit(const proto::WriteGrant& reserved) {
  return std::clamp<uint64_t>(reserved.max_put_bytes(), kMaxPacketSize, kMaxPutPayload);
}

Packet WholeChunk(Buffer bytes) {
  PICKET_CHECK(!bytes.empty() && bytes.size() <= kMaxPutPayload);
  std::vector<uint32_t> crcs = PieceCrcs(0, bytes.view());
  return {0, std::move(bytes), std::move(crcs)};
}

Task<Result<proto::SealResponse>> PutChunk(Env* env, std::shared_ptr<SpareChannels> spares, proto::WriteGrant reserved,
                                           Packet content, bool sync) {
  const ReservedPut put{&reserved, std::move(content), sync};
  auto reply = co_await PutTogether(env, spares.get(), {&put, 1});
  if (!reply) co_return Fail(std::move(reply).error());
  co_return std::move(*reply->mutable_sealed(0));
}

Task<Result<proto::SealResponse>> ChunkPuts::Put(ReservedPut put) {
  const size_t bytes = put.content.data.size();
  if (bytes > kBlockSize) return PutChunk(&env_, spares_, *put.reserved, std::move(put.content), put.sync);
  Route route{{put.user, put.sync}, {}};
  for (const proto::Hop& member : put.reserved->chain()) route.second.emplace_back(member.server(), member.incarnation());
  std::ranges::sort(route.second);
  return batches_.Add(std::move(route), std::move(put), bytes);
}

Task<SendWindow::Request> ChunkPuts::Admit(uint64_t bytes) {
  while (!window_.HasRoom()) co_await room_.Wait();
  co_return window_.Sent(bytes, env_.Now());
}

void ChunkPuts::Ended(const SendWindow::Request& request, bool written) {
  if (written) {
    window_.Answered(request, env_.Now());
  } else {
    window_.Cancelled(request);
  }
  room_.NotifyAll();
}

bool ChunkPuts::NoteFailure(const proto::WriteGrant& reserved, const Error& error) {
  const auto member = std::ranges::find(reserved.chain(), error.server, &proto::Hop::server);
  if (!IsUnreachable(error) || member == reserved.chain().end()) return false;
  peers_.NoteUnreachable(ServerId(member->server()), env_.Now(), member->incarnation());
  return true;
}

void ChunkPuts::NameUnreachable(proto::CreateRequest* request) {
  request->clear_unreachable();
  for (const auto& [server, incarnation] : peers_.UnreachableIncarnations(env_.Now())) {
    proto::Hop* const hop = request->add_unreachable();
    hop->set_server(server.value);
    hop->set_incarnation(incarnation);
  }
}

Task<std::vector<Result<proto::SealResponse>>> ChunkPuts::Send(Route, std::vector<ReservedPut> puts) {
  auto reply = co_await PutTogether(&env_, spares_.get(), puts);
  if (!reply) co_return std::vector<Result<proto::SealResponse>>(puts.size(), Fail(reply.error()));
  auto& sealed = *reply->mutable_sealed();
  co_return std::vector<Result<proto::SealResponse>>(std::make_move_iterator(sealed.begin()),
                                                     std::make_move_iterator(sealed.end()));
}

void TraceAcknowledged(Env* env, const proto::WriteGrant& grant, uint64_t length) {
  const proto::WriteToken& token = grant.token();
  env->Trace({.kind = ProtocolEvent::Kind::kAcknowledged,
              .server = ServerId(grant.chain(0).server()),
              .chunk = ChunkId(token.chunk()),
              .version = Version(token.version()),
              .generation = Generation(token.generation()),
              .length = length});
}

}  // namespace picket
