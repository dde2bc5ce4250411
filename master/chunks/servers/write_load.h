// How many chunks are being written to each chunkserver, for placement. Soft state and only an estimate: a chunk counts
// from its creation or grant until its seal, or until kCountsFor has passed, because a chunk that stays open longer
// is usually idle or abandoned. Pure: the caller passes the time.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "common/base/ids.h"
#include "common/env/task.h"

namespace picket {

class WriteLoad {
 public:
  static constexpr Nanos kCountsFor = 60s;
  static constexpr size_t kExpiredAtOnce = 4096;

  void Began(ChunkId chunk, ServerId server, Mono now);
  void Ended(ChunkId chunk);
  // Cheap enough to call with every heartbeat: it looks at the next kExpiredAtOnce chunks at most.
  void Expire(Mono now);
  uint32_t Of(ServerId server) const;

 private:
  struct Pipeline {
    std::vector<ServerId> members;
    Mono begun;
  };
  std::map<ChunkId, Pipeline> pipelines_;
  std::map<ServerId, uint32_t> counts_;
  Mono next_expiry_;
  ChunkId expire_from_;
};

}  // namespace picket
