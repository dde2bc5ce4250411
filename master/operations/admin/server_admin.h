// SERVER_ADMIN: an operator takes chunkservers out of service and back, sees what holds them, and has those forgotten
// that are gone.
// Runs on the master's executor.
#pragma once

#include <map>
#include <string>

#include "common/rpc/server.h"
#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/server_duties.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/change.h"
#include "master/operations/health/chunk_census.h"
#include "master/upkeep/replication/departures.h"
#include "master/upkeep/replication/repair_view.h"
#include "master/upkeep/replication/repairer.h"
#include "proto/operations.pb.h"

namespace picket {

class ServerAdmin {
 public:
  struct Options {
    size_t min_in_service = 2;  // live ones, without which nothing could be written
  };
  ServerAdmin(Env& env, Changes changes, MetaStore& store, ServerTable& servers, KnownServers& known,
              ServerDuties& duties, Departures& departures, const RepairView& view, const Repairer& repairer,
              ChunkCensus& census, Options options)
      : env_(env),
        changes_(changes),
        store_(store),
        servers_(servers),
        known_(known),
        duties_(duties),
        departures_(departures),
        view_(view),
        repairer_(repairer),
        census_(census),
        options_(options) {}

  // Before server->Start.
  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks, LocationMap* locations);

  static constexpr uint64_t kMaxMaintenanceMs = uint64_t{30} * 24 * 3600 * 1000;

 private:
  Task<Result<proto::ServerAdminResponse>> Serve(proto::ServerAdminRequest request);
  Result<proto::ServerAdminResponse> Change(const proto::ServerAdminRequest& request, Batch* batch);
  // kConflict: chunks are missing, which one that is away may have. kUnavailable: they are being counted.
  Task<Status> CheckNothingIsMissing();
  // kConflict unless it was decommissioned and is gone.
  Result<proto::ServerAdminResponse> Forget(ServerId server, Batch* batch);
  void Unlist(Batch* batch, ServerId server);
  // False once it has registered again.
  bool IsForgotten(ServerId server) const;
  bool NeedsLocations(Mono forgotten) const;
  // By its id or its address: kNotFound with the next step.
  Result<ServerId> Named(const std::string& name) const;
  // kConflict if `name` is an address that `server` has taken from one that is still listed.
  Status CheckUnambiguous(ServerId server, const std::string& name) const;
  bool IsDead(ServerId server) const;
  // kConflict: too few would be left to write to.
  Status CheckOthers(ServerId server, const std::string& name) const;
  // Servers that can hold replicas in the long run: in service and not given up, or in maintenance.
  size_t CountRemaining() const;
  proto::ServerAdminResponse::State Describe(ServerId server) const;
  // Gives the held chunks that only snapshots use their paths there.
  Task<Status> AddSnapshotPaths(proto::ServerAdminResponse* response) const;
  // What would rid the cluster of the coded chunks among those that are listed.
  std::string CodingRemedies(const Departures::Progress& progress) const;
  std::string ProgressOf(Duty duty, const Departures::Progress* progress) const;
  StepResult ForgetReplaced(const TaskContext& task);
  StepResult DropForgottenLocations(LocationMap* locations);

  Env& env_;
  const Changes changes_;
  MetaStore& store_;
  ServerTable& servers_;
  KnownServers& known_;
  ServerDuties& duties_;
  Departures& departures_;
  const RepairView& view_;
  const Repairer& repairer_;
  ChunkCensus& census_;
  const Options options_;
  std::map<ServerId, Mono> forgotten_at_;  // of those whose locations are not dropped yet
};

}  // namespace picket
