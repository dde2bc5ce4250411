// PROBE_WRITE: tries what a write needs of this server. It creates, writes, syncs, reads and removes a file wherever
// replicas are stored, and sends test data to other chunkservers, which return it. No replica is made, so nothing is
// fenced or reported. Runs on the chunkserver's executor.
#pragma once

#include <set>
#include <string>

#include "chunkserver/fence/fence.h"
#include "chunkserver/store/replica_store.h"
#include "common/identity/cluster_secret.h"
#include "proto/cluster_status.pb.h"

namespace picket::cs {

class ProbeService {
 public:
  static constexpr int kMaxPeers = 8;
  static constexpr size_t kDataBytes = 10'000;  // more than a jumbo frame, so that a wrong MTU shows
  static constexpr Nanos kPeerTimeout = 10s;

  ProbeService(Env& env, const Self& self, const ClusterSecret& secret, ReplicaStore& store)
      : env_(env), self_(self), secret_(secret), store_(store) {}

  Task<Result<proto::ProbeWriteResponse>> Probe(proto::ProbeWriteRequest request, Mono deadline);

 private:
  // These two return what has failed, or an empty text.
  Task<std::string> TryPeer(proto::Hop peer);
  Task<std::string> TryDisks();
  Task<Status> TryFile(std::string path);

  Env& env_;
  const Self& self_;
  const ClusterSecret& secret_;
  ReplicaStore& store_;
  std::set<std::string> trying_;  // the files of the trials that are under way
};

}  // namespace picket::cs
