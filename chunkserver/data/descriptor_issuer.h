// Gives readers on this machine a read-only descriptor of a replica's data file (docs/protocol/reads.md).
//
// I1200  With TLS, only the roles that `local_reads` names get one, because it cannot be revoked.
// I1201  It is a new one, of a file that holds nothing but that chunk, sealed at the reader's version.
// Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/replica.h"
#include "common/obs/metrics.h"
#include "common/rpc/server.h"
#include "proto/data.pb.h"

namespace picket::cs {

class DescriptorIssuer {
 public:
  static constexpr Nanos kValidFor = 10s;

  // `local_reads`: as in ChunkserverOptions.
  DescriptorIssuer(Env& env, const TokenVerifier& verifier, std::string local_reads)
      : env_(env), verifier_(verifier), local_reads_(std::move(local_reads)) {}

  // The descriptor for a READ, whose grant is added to `response`. Null if the reader or the replica does not qualify,
  // or the file cannot be opened. REQUIRES: the request has passed the token check and FenceRead. The caller holds the
  // chunk's lock, and the replica is loaded, no fragment, and sealed at the request's version.
  Task<std::shared_ptr<File>> Issue(const RpcRequest* request, ReplicaPtr replica, proto::ReadResponse* response);

  void Measure(MetricsPage* page) const;

 private:
  bool Admits(const RpcRequest& request) const;

  Env& env_;
  const TokenVerifier& verifier_;
  const std::string local_reads_;
  uint64_t issued_ = 0;
};

}  // namespace picket::cs
