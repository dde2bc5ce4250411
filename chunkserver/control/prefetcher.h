// PREFETCH_REPLICA: reads an open chunk into memory while its writers continue, so that they pause only briefly when
// this server joins the chunk.
//
// This is a cache outside the fence. A piece is used only after the source of the fill has confirmed its SHA-256 under
// the new version (replica_copy.h). Runs on the chunkserver's executor.
#pragma once

#include <map>
#include <vector>

#include "chunkserver/fence/order_gate.h"
#include "common/rpc/client.h"
#include "common/rpc/deadline.h"
#include "proto/chunkserver_master.pb.h"

namespace picket::cs {

class Prefetcher {
 public:
  static constexpr uint64_t kPieceBytes = kMaxFramePayload;
  static constexpr size_t kMaxPieces = 256;  // of all chunks; the fill itself fetches the rest
  static constexpr Nanos kKeptFor = 2min;

  struct Piece {
    Buffer bytes;
    std::string sha256;  // computed on arrival, when no writer waits for it
  };

  Prefetcher(Env& env, OrderGate& gate, ChannelPool& channels) : env_(env), gate_(gate), channels_(channels) {}

  // Ends when it has caught up with the source. A repeated request continues where the last one ended.
  Task<Result<proto::PrefetchReplicaResponse>> Prefetch(proto::PrefetchReplicaRequest request, Deadline deadline);
  // The whole pieces from the start of the chunk, which leave the cache.
  std::vector<Piece> Take(ChunkId chunk);

 private:
  struct Cached {
    std::vector<Piece> pieces;
    uint64_t request = 0;  // only the newest one may add or expire pieces
  };
  Cached* Owned(ChunkId chunk, uint64_t request);
  Task<Status> CatchUp(proto::PrefetchReplicaRequest request, uint64_t number, Nanos timeout, ProgressReport progress);

  Env& env_;
  OrderGate& gate_;
  ChannelPool& channels_;
  std::map<ChunkId, Cached> cached_;
  size_t pieces_ = 0;
  uint64_t requests_ = 0;
};

}  // namespace picket::cs
