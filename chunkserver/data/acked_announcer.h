// Tells the other members how much of a chunk is acknowledged when its writer pauses (F16): packets
// carry it while they flow, and after kSilence without one the primary sends an empty packet. A failure
// is nobody's loss: readers at that member see less until the next packet. A writer that flushes does not
// wait for the silence, and is told who did not hear of it.
// Runs on the chunkserver's executor.
#pragma once

#include <map>
#include <vector>

#include "chunkserver/fence/lease_holder.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/replica_store.h"
#include "common/rpc/client.h"
#include "proto/common.pb.h"

namespace picket::cs {

class AckedAnnouncer {
 public:
  AckedAnnouncer(Env& env, const Self& self, LeaseHolder& leases, ChannelPool& channels, TokenVerifier& verifier)
      : env_(env), self_(self), leases_(leases), channels_(channels), verifier_(verifier) {}

  // A packet with this acknowledged length is on the wire to the others.
  void Told(ChunkId chunk, uint64_t acked);
  // This much of the chunk is applied on every member.
  void Acked(ReplicaPtr replica, proto::WriteToken token, uint64_t acked);
  // Ok when each of `others` knows that this much is acknowledged; else the first failure, with its server named.
  Task<Status> Tell(proto::WriteToken token, uint64_t acked, std::vector<proto::Hop> others, Nanos timeout,
                    ProgressReport progress = {});

  static constexpr Nanos kSilence = 100ms;
  static constexpr Nanos kUnaskedTimeout = 2s;

 private:
  struct Stream {
    proto::WriteToken token;
    uint64_t acked = 0;
    uint64_t told = 0;
    Mono last;  // packet
  };
  void Arm(ChunkId chunk, Mono when);
  void OnTimer(ChunkId chunk);
  Task<Status> Announce(proto::WriteToken token, uint64_t acked, proto::Hop hop, Nanos timeout,
                        ProgressReport progress = {});
  Task<> AnnounceUnasked(proto::WriteToken token, uint64_t acked, proto::Hop hop);

  Env& env_;
  const Self& self_;
  LeaseHolder& leases_;
  ChannelPool& channels_;
  TokenVerifier& verifier_;
  std::map<ChunkId, Stream> streams_;  // those with a timer; gone after the first silence
};

}  // namespace picket::cs
