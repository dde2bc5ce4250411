// READ, VERIFY_REPLICA, READ_REPLICA.
//
// 1. A reader of an unsealed chunk gets bytes up to the known-acked length only (F16).
// 2. Sealed bytes go out by sendfile with the stored CRCs; the reader verifies. Open ones are read with
//    the chunk's lock held.
// 3. "It looked bad to me" makes the server look, and only what it finds counts (HDFS-1371).
// 4. What one replica fills from is verified before it is sent: corruption is never copied on. Fragments are sent by
//    sendfile and verified by the receiver, which after a mismatch asks again with `known_sha256`.
// 5. A client reads a fragment only as a part of its chunk, through CodedReader (I374).
// 6. A replica that is marked corrupt is read only for a salvage, which verifies each block against the chunk's digest.
// Runs on the chunkserver's executor.
#pragma once

#include "chunkserver/coding/coded_reader.h"
#include "chunkserver/coding/salvage/salvage_reader.h"
#include "chunkserver/data/descriptor_issuer.h"
#include "chunkserver/data/traffic_meter.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"
#include "common/rpc/server.h"
#include "proto/data.pb.h"

namespace picket::cs {

class ReadService {
 public:
  ReadService(Env& env, const Self& self, ReplicaStore& store, ChangeLog& changes, TrafficMeter& traffic,
              CodedReader& coded, SalvageReader& salvage, DescriptorIssuer& descriptors)
      : env_(env),
        self_(self),
        store_(store),
        changes_(changes),
        traffic_(traffic),
        coded_(coded),
        salvage_(salvage),
        descriptors_(descriptors) {}

  Task<Result<RpcReply>> Read(RpcRequest request);
  Task<Result<RpcReply>> ReadReplica(RpcRequest request);
  Task<Result<proto::VerifyReplicaResponse>> Verify(proto::VerifyReplicaRequest request, Deadline deadline);

  static constexpr uint64_t kMaxRead = kMaxFramePayload;

 private:
  // `request` outlives the task.
  Task<Result<RpcReply>> ReadBlocks(const RpcRequest* request);
  Task<Result<RpcReply>> ReadCoded(const RpcRequest* request);
  Task<Result<RpcReply>> ReadUnverified(const proto::ReadReplicaRequest* request);
  Task<Result<proto::VerifyReplicaResponse>> VerifyStored(proto::VerifyReplicaRequest request, Mono deadline);
  Task<Status> Use(ReplicaPtr replica);
  Task<Result<Payload>> ReadCopy(ReplicaPtr replica, uint64_t begin, uint64_t end, uint32_t* tail_crc);
  Task<Error> FoundCorrupt(ReplicaPtr replica, std::string why);
  Error Blame(Error e) const;

  Env& env_;
  const Self& self_;
  ReplicaStore& store_;
  ChangeLog& changes_;
  TrafficMeter& traffic_;
  CodedReader& coded_;
  SalvageReader& salvage_;
  DescriptorIssuer& descriptors_;
};

}  // namespace picket::cs
