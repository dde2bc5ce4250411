// CODING: reads, sets and removes the erasure coding policy of a directory, alone or together with its defaults.
// Runs on the master's executor.
#pragma once

#include <string>

#include "common/rpc/server.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/upkeep/coding/policy_walker.h"
#include "master/writing/files/open_files.h"
#include "proto/coding.pb.h"

namespace picket {

class CodingService {
 public:
  CodingService(MetaStore& store, Changes changes, const Namespace& names, OpenFiles& files, const ServerTable& servers,
                PolicyWalker& walker)
      : store_(store), changes_(changes), names_(names), files_(files), servers_(servers), walker_(walker) {}

  // Before server->Start.
  void Register(RpcServer* server);

 private:
  Task<Result<proto::CodingResponse>> Serve(proto::CodingRequest request);
  Result<proto::CodingResponse> Get(const proto::CodingRequest& request) const;
  Result<proto::CodingResponse> Change(const proto::CodingRequest& request, Batch* batch);
  Result<proto::CodingResponse> Describe(const Path& path, const Entry& entry) const;
  std::string WarningFor(const proto::CodingPolicy& policy) const;

  MetaStore& store_;
  const Changes changes_;
  const Namespace& names_;
  OpenFiles& files_;
  const ServerTable& servers_;
  PolicyWalker& walker_;
};

}  // namespace picket
