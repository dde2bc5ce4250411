// CLUSTER_REPORT: the servers, and the census's count of the chunks, of those below their goal, and of replicas ahead of
// this history. Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/safe_mode.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/health/chunk_census.h"
#include "master/writing/files/session_table.h"
#include "proto/client_master.pb.h"

namespace picket {

// What is said of a registered server.
proto::ServerReport ReportOf(const Server& server, Liveness liveness, Duty duty, Mono now);

class ClusterReport {
 public:
  ClusterReport(Env& env, MetaStore& store, Namespace& names, SessionTable& sessions, ServerTable& servers,
                const Serving& serving, const SafeMode& safe_mode, ChunkCensus& census, std::string cluster)
      : env_(env),
        started_(env.Now()),
        store_(store),
        names_(names),
        sessions_(sessions),
        servers_(servers),
        serving_(serving),
        safe_mode_(safe_mode),
        census_(census),
        cluster_(std::move(cluster)) {}

  // The master's address, known when it listens.
  void SetAddress(const Endpoint& advertised) { address_ = advertised.ToString(); }
  // What somebody has to say with the cluster's state; empty: nothing.
  void AddNote(std::function<std::string()> note) { notes_.push_back(std::move(note)); }
  // Before server->Start.
  void Register(RpcServer* server);
  Task<Result<proto::ClusterReportResponse>> Make(bool count_chunks = true);
  // The report without its servers, and with these counts.
  proto::ClusterReportResponse Summarize(const std::optional<ChunkTotals>& counts) const;

 private:
  using Counts = ChunkTotals;
  // nullopt: the chunks are not counted yet.
  std::string State(const std::optional<Counts>& counts) const;

  static constexpr Nanos kPatience = 1s;  // for a count

  Env& env_;
  const Mono started_;
  MetaStore& store_;
  Namespace& names_;
  SessionTable& sessions_;
  ServerTable& servers_;
  const Serving& serving_;
  const SafeMode& safe_mode_;
  ChunkCensus& census_;
  const std::string cluster_;
  std::string address_;
  std::vector<std::function<std::string()>> notes_;
};

}  // namespace picket
