// DESCRIBE_FRAGMENTS: reads the headers of fragments, and says where other replicas belong, so that a restored master
// can adopt them.
// Runs on the chunkserver's executor.
#pragma once

#include "chunkserver/coding/fragment_header.h"
#include "chunkserver/coding/replica_source.h"
#include "chunkserver/fence/order_gate.h"
#include "common/rpc/deadline.h"
#include "proto/fragments.pb.h"

namespace picket::cs {

class FragmentDescriber {
 public:
  static constexpr int kMaxChunks = 256;

  FragmentDescriber(OrderGate& gate, ReplicaStore& store, ReplicaSource& source)
      : gate_(gate), store_(store), source_(source) {}

  Task<Result<proto::DescribeFragmentsResponse>> Describe(proto::DescribeFragmentsRequest request, Deadline deadline);

 private:
  Task<Result<FragmentHeader>> ReadHeader(ChunkId id, Version version);
  Task<Result<uint32_t>> PrefixDigest(ChunkId id, Version version, uint64_t length);

  OrderGate& gate_;
  ReplicaStore& store_;
  ReplicaSource& source_;
};

}  // namespace picket::cs
