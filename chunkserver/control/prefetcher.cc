#include "chunkserver/control/prefetcher.h"

#include "chunkserver/data/mutation.h"
#include "chunkserver/disk/disk_queue.h"
#include "common/identity/cluster_secret.h"
#include "common/rpc/hop.h"
#include "proto/data.pb.h"

namespace picket::cs {

Task<Result<proto::PrefetchReplicaResponse>> Prefetcher::Prefetch(proto::PrefetchReplicaRequest request,
                                                                  Deadline deadline) {
  PICKET_CO_TRY(co_await gate_.Admit(request.header()));
  PICKET_CO_TRY(gate_.Judge(request.header()));
  const ChunkId chunk(request.chunk());
  const uint64_t number = ++requests_;
  cached_[chunk].request = number;
  const Status caught_up =
      co_await CatchUp(std::move(request), number, NextHopTime(deadline.Left(env_.Now())), deadline.progress);
  env_.At(env_.Now() + kKeptFor, [this, chunk, number] {
    if (Owned(chunk, number) != nullptr) Take(chunk);
  });
  PICKET_CO_TRY(caught_up);
  co_return proto::PrefetchReplicaResponse();
}

Task<Status> Prefetcher::CatchUp(proto::PrefetchReplicaRequest request, uint64_t number, Nanos timeout,
                                 ProgressReport progress) {
  const ChunkId chunk(request.chunk());
  const auto source = channels_.Get(EndpointOf(request.source()));
  proto::ReadReplicaRequest read;
  read.set_chunk(request.chunk());
  read.set_version(request.version());
  read.set_length(kPieceBytes);
  read.set_account(kRepairAccount);
  for (Cached* cached = Owned(chunk, number); cached != nullptr && pieces_ < kMaxPieces;) {
    read.set_offset(cached->pieces.size() * kPieceBytes);
    auto reply = co_await source->Call(proto::READ_REPLICA, read.SerializeAsString(), Payload(), timeout, progress);
    if (!reply) {
      reply.error().server = request.source().server();
      co_return Fail(std::move(reply).error());
    }
    cached = Owned(chunk, number);
    if (cached == nullptr || reply->payload.size() < kPieceBytes) break;
    cached->pieces.push_back({reply->payload.buffer(), Sha256(reply->payload.buffer().view())});
    ++pieces_;
    progress();
  }
  co_return Status();
}

Prefetcher::Cached* Prefetcher::Owned(ChunkId chunk, uint64_t request) {
  const auto found = cached_.find(chunk);
  return found != cached_.end() && found->second.request == request ? &found->second : nullptr;
}

std::vector<Prefetcher::Piece> Prefetcher::Take(ChunkId chunk) {
  const auto taken = cached_.extract(chunk);
  if (taken.empty()) return {};
  pieces_ -= taken.mapped().pieces.size();
  return std::move(taken.mapped().pieces);
}

}  // namespace picket::cs
