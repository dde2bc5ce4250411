// SAFE_MODE: what safe mode waits for, with files and servers, and an operator's say in it.
// Runs on the master's executor.
#pragma once

#include <string>

#include "common/rpc/server.h"
#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/location_map.h"
#include "master/chunks/state/safe_mode.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "proto/repair.pb.h"

namespace picket {

class SafeModeService {
 public:
  SafeModeService(Env& env, Changes changes, MetaStore& store, Namespace& names, ChunkTable& chunks,
                  LocationMap& locations, ServerTable& servers, const KnownServers& known, SafeMode& safe_mode)
      : env_(env),
        changes_(changes),
        store_(store),
        names_(names),
        chunks_(chunks),
        locations_(locations),
        servers_(servers),
        known_(known),
        safe_mode_(safe_mode) {}

  // Before server->Start.
  void Register(RpcServer* server);

 private:
  Task<Result<proto::SafeModeResponse>> Serve(proto::SafeModeRequest request);
  Result<proto::SafeModeResponse> Change(const proto::SafeModeRequest& request, Batch* batch);
  Result<proto::SafeModeResponse> Describe(const proto::Caller& caller) const;
  Status AddMissing(const SafeModeCount& count, const proto::Caller& caller, proto::SafeModeResponse* response) const;
  // Whoever might have what is missing.
  void AddAbsent(proto::SafeModeResponse* response) const;
  static std::string Reason(const proto::SafeModeResponse& response, std::string state);

  Env& env_;
  const Changes changes_;
  MetaStore& store_;
  Namespace& names_;
  ChunkTable& chunks_;
  LocationMap& locations_;
  ServerTable& servers_;
  const KnownServers& known_;
  SafeMode& safe_mode_;
};

}  // namespace picket
