// Reads a replica on any server: by READ_REPLICA, or from the store if the server is this one. Every byte is checked
// against the replica's own CRCs. Every read has its own buffer, so a late response harms nothing (HDFS-15240). An
// error names the source in Error::server. The caller must hold no chunk lock. Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "chunkserver/coding/blocks.h"
#include "chunkserver/coding/coding_counters.h"
#include "chunkserver/coding/replica_source.h"
#include "common/rpc/client.h"
#include "proto/data.pb.h"

namespace picket::cs {

struct ReplicaAddress {
  proto::Hop server;
  ChunkId chunk;
  Version version;
  bool fragment = false;
};

struct InputOptions {
  Nanos timeout = 10s;  // of each READ_REPLICA, from its last progress
  ProgressReport progress;
  bool for_client = false;
  std::string account = kRepairAccount;  // in the queue of each source's disk
  // Decoding: if an input makes no progress for so long, one more is asked for. 0: never, however slow one is.
  Nanos hedge_after = 0ns;
  // Servers that are asked only if the others do not suffice.
  std::vector<uint64_t> avoid;
};

class ReplicaReader {
 public:
  static constexpr Nanos kSlowFor = 10s;
  static constexpr size_t kMaxSlowServers = 1024;

  ReplicaReader(Env& env, const Self& self, ReplicaSource& local, ChannelPool& channels, CodingCounters& counters)
      : env_(env), self_(self), local_(local), channels_(channels), counters_(counters) {}

  // Exactly `size` bytes, at most kMaxFramePayload, from `offset`, a block boundary; kShort if the replica ends before.
  Task<Result<Blocks>> Read(ReplicaAddress from, uint64_t offset, uint64_t size, InputOptions options);
  // The same, always through the network.
  Task<Result<Blocks>> ReadRemote(ReplicaAddress from, uint64_t offset, uint64_t size, InputOptions options);
  // Of a sealed replica.
  Task<Result<std::vector<uint32_t>>> CrcTable(ReplicaAddress from, InputOptions options);
  // ReplicaSource::ReadUnverified on any server. This alone checks nothing.
  Task<Result<Unverified>> ReadUnverified(ReplicaAddress from, uint64_t offset, uint64_t size, InputOptions options);

  // A server that was slow or did not answer is remembered for kSlowFor, so that each decoding need not wait for it.
  void NoteSlow(const proto::Hop& server);
  bool WasSlow(const proto::Hop& server) const;

  bool IsLocal(const proto::Hop& server) const { return server.server() == self_.server.value; }
  Env& env() const { return env_; }
  CodingCounters& counters() const { return counters_; }

 private:
  Task<Result<Blocks>> ReadLocal(ReplicaAddress from, uint64_t offset, uint64_t size, DiskUser user);
  Task<Result<RpcReply>> Call(proto::Hop server, proto::ReadReplicaRequest request, InputOptions options);
  Task<Result<Blocks>> ReadOnce(proto::Hop server, proto::ReadReplicaRequest request, InputOptions options);

  Env& env_;
  const Self& self_;
  ReplicaSource& local_;
  ChannelPool& channels_;
  CodingCounters& counters_;
  std::map<uint64_t, Mono> slow_until_;  // by server
};

// Names `source` in the error's message and in Error::server.
Error BlameSource(Error error, const proto::Hop& source);

}  // namespace picket::cs
