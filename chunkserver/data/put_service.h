// PUT_CHUNK and PUT_CHUNKS: chunks that come whole, in one step on every server (docs/protocol/writes.md, "Small files").
//
// 1. The token is the master's order to make the replica, carried by the client; each server judges it itself, whoever
//    brings it.
// 2. A chunk is put once, where nothing is known of it. There is no second try: the writer goes the ordinary way.
// 3. What was put counts for nothing until the master has committed it; if it never does, it is an orphan.
// Runs on the chunkserver's executor.
#pragma once

#include "chunkserver/data/write_pace.h"
#include "chunkserver/disk/server_state.h"
#include "chunkserver/fence/fence.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"
#include "common/rpc/client.h"
#include "common/rpc/overflow_channels.h"
#include "common/rpc/server.h"
#include "proto/data.pb.h"
#include "proto/put.pb.h"

namespace picket::cs {

class PutService {
 public:
  PutService(Env& env, const Self& self, ServerState& state, ReplicaStore& store, ChannelPool& channels,
             ChangeLog& changes, TokenVerifier& verifier, WritePace& pace)
      : env_(env),
        self_(self),
        state_(state),
        store_(store),
        channels_(env, channels),
        changes_(changes),
        verifier_(verifier),
        pace_(pace) {}

  Task<Result<RpcReply>> Put(RpcRequest request);

 private:
  using Answer = Result<proto::SealResponse>;
  using Answers = Result<proto::PutChunksResponse>;  // of one server, or of all
  // The bytes of each chunk, if all their checksums and tokens are good.
  Result<std::vector<Buffer>> Contents(const proto::PutChunksRequest& request, const Buffer& bytes);
  // The size and the checksums are those of the bytes.
  Status Verify(const proto::PutChunkRequest& request, const Buffer& bytes) const;
  // AgreedSeal for each chunk. Takes the responses out of `answers`.
  static Answers Agreed(const proto::PutChunksRequest& request, std::vector<Answers>* answers);
  // The pointers are into the frame of Put, which waits for all of these.
  Task<Answers> Timed(Task<Answers> put, Mono* ended);
  Task<Answers> PutAllOwn(const proto::PutChunksRequest* request, const std::vector<Buffer>* contents, Incarnation target,
                          const Deadline* deadline);
  Task<Answer> PutOwn(const proto::PutChunkRequest* request, Buffer bytes, Incarnation target, const Deadline* deadline);
  Task<Answer> PutLocked(ReplicaPtr replica, const proto::PutChunkRequest* request, Buffer bytes, Incarnation target,
                         Result<DiskPtr> disk);
  Task<Answers> PutOther(proto::PutChunksRequest* request, Buffer bytes, const proto::Hop* hop, const RpcRequest* rpc);

  Env& env_;
  const Self& self_;
  ServerState& state_;
  ReplicaStore& store_;
  OverflowChannels channels_;
  ChangeLog& changes_;
  TokenVerifier& verifier_;
  WritePace& pace_;
};

}  // namespace picket::cs
