// QUOTA: limits of directories and their use (quota.proto, quotas.h).
//
// A directory that gets its first limit is counted in one go with the batch that makes the quota, so the use is exact
// from then on. What is too large for that is counted from below: its subdirectories get accounts first, each in a batch
// of its own, and are one row each from then on. A call that ends early loses nothing of it.
// Runs on the master's executor.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "proto/quota.pb.h"

namespace picket {

class QuotaService {
 public:
  QuotaService(Env& env, MetaStore& store, Changes changes, Namespace& names, uint32_t default_replication = 0)
      : env_(env), store_(store), changes_(changes), names_(names), default_replication_(default_replication) {}

  // Before server->Start.
  void Register(RpcServer* server);

  static constexpr uint32_t kListed = 10'000;  // quotas in one answer
  static constexpr size_t kQuotasPerStep = 256;

 private:
  Task<Result<proto::QuotaResponse>> Run(proto::QuotaRequest request, Mono deadline);
  // Yields after each kQuotasPerStep, so what changes meanwhile may be listed as before or as after.
  Task<Result<proto::QuotaResponse>> List(proto::QuotaRequest request, bool* settled) const;
  // The limited directories at, above and below the path that the caller may see, by their paths.
  Task<Result<std::map<std::string, InodeId>>> Find(proto::Caller caller, Path path) const;
  Task<Result<proto::QuotaResponse>> Set(proto::QuotaRequest request, Mono deadline);
  struct Setting {
    Entry directory;
    std::optional<proto::QuotaResponse> response;  // none: the tree is still being counted
    bool settled = true;                           // see Describe
  };
  Result<Setting> TrySet(const proto::QuotaRequest& request, Batch* batch);
  // The directory that is limited, if the caller may.
  Result<Entry> Directory(const proto::QuotaRequest& request) const;
  // Clears `*settled` if background work may still change the usage.
  Result<proto::QuotaInfo> Describe(std::string path, InodeId directory, bool* settled) const;
  // `response` with the usage after the recount that a new limit starts, if that ends soon.
  Task<proto::QuotaResponse> Recounted(proto::QuotaResponse response, InodeId directory, Mono deadline) const;

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  const uint32_t default_replication_;
};

}  // namespace picket
