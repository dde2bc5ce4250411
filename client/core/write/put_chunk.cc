#include "client/core/write/put_chunk.h"

#include <utility>

#include "proto/put.pb.h"

namespace picket {
namespace {

// Any member can be the first. A small put takes one to which others are on their way: they share system calls there and
// on the way on, and a sync on each disk.
std::shared_ptr<SpareChannels::Shared> WayIn(Env* env, SpareChannels* spares, const proto::WriteGrant& reserved,
                                             bool small) {
  for (const proto::Hop& member : reserved.chain()) {
    if (auto joined = small ? spares->Join(member) : nullptr) return joined;
  }
  const proto::Hop& first = reserved.chain(0);
  auto channel = spares->Take(first);
  if (!channel) channel = std::make_unique<Channel>(*env, Endpoint(first.host(), static_cast<uint16_t>(first.port())));
  auto own = std::make_shared<SpareChannels::Shared>(first, std::move(channel));
  if (small) spares->Offer(own);
  return own;
}

}  // namespace

Task<Result<proto::SealResponse>> PutChunk(Env* env, std::shared_ptr<SpareChannels> spares, proto::WriteGrant reserved,
                                           Packet content, bool sync) {
  const auto way = WayIn(env, spares.get(), reserved, content.data.size() <= kBlockSize);
  proto::PutChunkRequest request;
  *request.mutable_token() = reserved.token();
  request.set_chunk_size(reserved.chunk_size());
  request.mutable_block_crcs()->Assign(content.crcs.begin(), content.crcs.end());
  request.set_sync(sync);
  request.set_target_incarnation(way->to.incarnation());
  for (const proto::Hop& member : reserved.chain()) {
    if (member.server() != way->to.server()) *request.add_others() = member;
  }
  auto reply = co_await way->channel->Call(proto::PUT_CHUNK, request.SerializeAsString(), content.data, kPutTimeout);
  if (!reply) {
    way->failed = true;
    // It would have named another one in time.
    if (reply.error().code == Code::kDeadlineExceeded && reply.error().server == 0) reply.error().server = way->to.server();
    co_return Fail(std::move(reply).error());
  }
  if (way.use_count() == 1 && !way->failed) spares->Keep(way->to, std::move(way->channel));
  proto::SealResponse sealed;
  if (!sealed.ParseFromString(reply->body)) co_return Fail(Code::kInternal, "the answer to a put does not parse");
  co_return sealed;
}

void TracePut(Env* env, const proto::WriteGrant& reserved, uint64_t length) {
  const proto::WriteToken& token = reserved.token();
  env->Trace({.kind = ProtocolEvent::Kind::kAcknowledged,
              .server = ServerId(reserved.chain(0).server()),
              .chunk = ChunkId(token.chunk()),
              .version = Version(token.version()),
              .generation = Generation(token.generation()),
              .length = length});
}

}  // namespace picket
