// MANAGE_DISKS: an operator sees, adds and takes away data directories of a chunkserver. And a watch over all of
// them, so that a report of the cluster names those that have failed.
//
// No directory goes by order while it has the only good replica of a chunk, unless forced: its server lists the chunks,
// and each must have a replica that counts on another server.
// Runs on the master's executor.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "proto/disks.pb.h"

namespace picket {

class DiskService {
 public:
  DiskService(Env& env, Namespace& names, ChunkView& view, ServerTable& servers, Orders& orders)
      : env_(env), names_(names), view_(view), servers_(servers), orders_(orders) {}

  // Before server->Start.
  void Register(RpcServer* server);
  // kNotFound: no such server has registered; kConflict; what the server answers.
  Task<Result<proto::DisksResponse>> Serve(proto::DisksRequest request);

  // Asks every live server what has failed or is full; at once if its heartbeat shows a change.
  void AddTasks(TaskRunner* tasks);
  // One clause for each server with a disk that has failed, is full or is read-only; empty: none is known.
  std::string Describe() const;
  const std::map<ServerId, std::string>& troubles() const { return troubles_; }

  static constexpr Nanos kTimeout = 60s;
  static constexpr Nanos kWatchEvery = 30s;
  static constexpr Nanos kLookEvery = 1s;
  static constexpr Nanos kWatchTimeout = 5s;
  static constexpr size_t kMaxNamed = 10;  // servers in Describe

 private:
  Task<Result<proto::ManageDisksResponse>> Send(ServerId server, proto::ManageDisksRequest order, Nanos timeout);
  static Task<bool> Watch(DiskService* self, ServerId server);
  // kConflict when a chunk there has no other replica that counts.
  Task<Status> CheckRemoval(ServerId server, std::string path);
  Result<bool> IsNeeded(ServerId server, ChunkId chunk, std::string* path) const;
  StepResult Step();

  Env& env_;
  Namespace& names_;
  ChunkView& view_;
  ServerTable& servers_;
  Orders& orders_;
  std::map<ServerId, std::string> troubles_;  // of registered servers: what Describe says of each
  // As of their last heartbeat: whether they had no room, and the faults of their disks.
  std::map<ServerId, std::pair<bool, std::string>> seen_;
  Mono ask_all_at_;
};

}  // namespace picket
