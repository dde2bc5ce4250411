// READ with `salvage`: a range of a sealed chunk that no single replica, and no ordinary decoding, could give.
//
// 1. The master is asked for every range. It names the copies and the digest, and only if the reader's version is the
//    chunk's. The client names nothing that this server would connect to.
// 2. One range is salvaged at a time, which bounds the memory.
// Runs on the chunkserver's executor.
#pragma once

#include <memory>
#include <string>

#include "chunkserver/coding/salvage/salvager.h"
#include "chunkserver/fence/recent_cache.h"
#include "common/identity/cluster_secret.h"
#include "common/rpc/deadline.h"
#include "common/rpc/master_channel.h"

namespace picket::cs {

class SalvageReader {
 public:
  static constexpr size_t kMaxChunks = 32;  // whose CRC tables are kept
  static constexpr Nanos kKeptFor = 1min;

  SalvageReader(Env& env, const Self& self, const ClusterSecret& secret, MasterChannel& master, ReplicaReader& reader)
      : env_(env), self_(self), secret_(secret), master_(master), reader_(reader), turn_(env), kept_(kMaxChunks) {}

  // The request outlives the task. Lost blocks are no error: the response lists them.
  Task<Result<RpcReply>> Read(const proto::ReadRequest* request, Deadline deadline);

 private:
  struct Kept {
    std::string copies;  // serialized
    Mono since;
    std::shared_ptr<Salvager> salvager;
  };

  Task<Result<proto::ChunkCopies>> AskMaster(uint64_t chunk, uint64_t version);
  Result<std::shared_ptr<Salvager>> SalvagerOf(const proto::ChunkCopies& copies);

  Env& env_;
  const Self& self_;
  const ClusterSecret& secret_;
  MasterChannel& master_;
  ReplicaReader& reader_;
  FifoLock turn_;
  RecentCache<uint64_t, Kept> kept_;  // by chunk
};

}  // namespace picket::cs
