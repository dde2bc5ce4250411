// The chunkserver's part of the master's test writes.
//
// PROBE_LINKS sends test data to other chunkservers, which return it. It needs no disk, so a slow one cannot make a
// link look broken. PROBE_WRITE takes a probe chunk through the services that clients and the master use, with their
// tokens, leases, queues and connections. Runs on the chunkserver's executor.
#pragma once

#include <map>
#include <set>
#include <string>

#include "chunkserver/control/order_service.h"
#include "chunkserver/data/mutation.h"
#include "chunkserver/data/read_service.h"
#include "chunkserver/data/seal.h"
#include "common/identity/cluster_secret.h"
#include "proto/cluster_status.pb.h"

namespace picket::cs {

class ProbeService {
 public:
  static constexpr int kMaxPeers = 8;
  static constexpr size_t kDataBytes = 10'000;  // more than a jumbo frame, so that a wrong MTU shows
  static constexpr Nanos kPeerTimeout = 10s;

  struct Parts {
    const Self& self;
    const ClusterSecret& secret;
    OrderGate& gate;
    ReplicaStore& store;
    LeaseHolder& leases;
    TokenVerifier& verifier;
    OrderService& orders;
    MutationService& mutations;
    SealService& seals;
    ReadService& reads;
  };
  ProbeService(Env& env, Parts parts) : env_(env), in_(parts) {}

  Task<Result<proto::ProbeLinksResponse>> ProbeLinks(proto::ProbeLinksRequest request, Mono deadline);
  Task<Result<proto::ProbeWriteResponse>> ProbeWrite(proto::ProbeWriteRequest request, Deadline deadline);

 private:
  // Returns what has failed, or an empty text.
  Task<std::string> TryPeer(proto::Hop peer);
  // A probe chunk goes to only one of the disks, and never to a put log.
  Task<Status> TryDirectories(ProgressReport progress);
  Task<Status> TryFile(std::string path);
  // The references are into the frame of ProbeWrite.
  Task<Status> Create(const proto::ProbeWriteRequest& request, const Deadline& deadline);
  Task<Status> Write(const proto::ProbeWriteRequest& request, const Deadline& deadline);
  Task<Status> ReadBack(const proto::WriteToken& token, const Deadline& deadline);
  Task<> Discard(ChunkId chunk);

  Env& env_;
  const Parts in_;
  std::set<std::string> trying_;     // the files of the trials that are under way
  std::map<ChunkId, Mono> created_;  // each creation first discards those beyond kProbeChunkLifetime
};

}  // namespace picket::cs
