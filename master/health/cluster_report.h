// CLUSTER_REPORT: the servers, and a count of the chunks, of those below their goal, and of replicas ahead of
// this history, made by a walk over the tables in bounded steps. A cluster that is too large to be walked over while
// somebody waits is told as the census found it last. Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/chunk_table.h"
#include "master/chunks/chunk_view.h"
#include "master/chunks/location_map.h"
#include "master/chunks/safe_mode.h"
#include "master/files/session_table.h"
#include "master/health/chunk_census.h"
#include "master/namespace/namespace.h"
#include "master/servers/server_table.h"
#include "master/txn/serving.h"
#include "proto/client_master.pb.h"

namespace picket {

// What is said of a registered server.
proto::ServerReport ReportOf(const Server& server, Liveness liveness, Duty duty, Mono now);

class ClusterReport {
 public:
  ClusterReport(Env& env, MetaStore& store, Namespace& names, SessionTable& sessions, ChunkTable& chunks,
                ChunkView& view, ServerTable& servers, const LocationMap& locations, const Serving& serving,
                const SafeMode& safe_mode, ChunkCensus& census, const HealthView& health, std::string cluster)
      : env_(env),
        started_(env.Now()),
        store_(store),
        names_(names),
        sessions_(sessions),
        chunks_(chunks),
        view_(view),
        servers_(servers),
        locations_(locations),
        serving_(serving),
        safe_mode_(safe_mode),
        census_(census),
        health_(health),
        cluster_(std::move(cluster)) {}

  // The master's address, known when it listens.
  void SetAddress(const Endpoint& advertised) { address_ = advertised.ToString(); }
  // What somebody has to say with the cluster's state; empty: nothing.
  void AddNote(std::function<std::string()> note) { notes_.push_back(std::move(note)); }
  // Before server->Start.
  void Register(RpcServer* server);
  Task<Result<proto::ClusterReportResponse>> Make();
  // The report without its servers, and with these counts instead of a walk.
  proto::ClusterReportResponse Summarize(const std::optional<ChunkTotals>& counts) const;

 private:
  using Counts = ChunkTotals;
  // nullopt: it takes longer than until then.
  Task<Result<std::optional<Counts>>> Count(Mono until);
  Task<Result<std::optional<uint64_t>>> CountAhead(Mono until);
  // nullopt: the chunks are not counted yet.
  std::string State(const std::optional<Counts>& counts) const;

  static constexpr size_t kStep = 500;  // chunks between two turns of the executor
  static constexpr Nanos kPatience = 1s;  // for a walk

  Env& env_;
  const Mono started_;
  MetaStore& store_;
  Namespace& names_;
  SessionTable& sessions_;
  ChunkTable& chunks_;
  ChunkView& view_;
  ServerTable& servers_;
  const LocationMap& locations_;
  const Serving& serving_;
  const SafeMode& safe_mode_;
  ChunkCensus& census_;
  const HealthView& health_;
  const std::string cluster_;
  std::string address_;
  std::vector<std::function<std::string()>> notes_;
};

}  // namespace picket
