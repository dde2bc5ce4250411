// The part of an active master that knows the chunkservers, the chunks, and where their replicas are.
#pragma once

#include <string>

#include "master/chunks/fragments/fragment_locator.h"
#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/registration.h"
#include "master/chunks/servers/server_duties.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/servers/token_keys.h"
#include "master/chunks/state/chunk_report.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/heartbeat_service.h"
#include "master/chunks/state/location_map.h"
#include "master/chunks/state/safe_mode.h"
#include "master/metadata/metadata.h"

namespace picket {

// What Chunks asks of the parts above it.
class ChunksUpcalls {
 public:
  virtual ~ChunksUpcalls() = default;
  // Whether the metadata archive has all that is durable now. Waits briefly for it.
  virtual Task<bool> AwaitArchived() = 0;
  // A heartbeat has brought these serialised figures.
  virtual void OnActivity(const Server& from, const std::string& figures) = 0;
};

class Chunks {
 public:
  Chunks(Env& env, const MasterOptions& o, Metadata& m);

  // In this order.
  void Connect(ChunksUpcalls* upcalls);
  Task<Status> Load();
  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);

  // Chunkservers.
  ServerTable servers;
  ServerDuties duties;
  LeaseTable leases;
  TokenKeys keys;
  Orders orders;
  KnownServers known;
  // Chunks and their replicas.
  ChunkTable chunks;
  LocationMap locations;
  ChunkView view;
  SafeMode safe_mode;
  // Handlers.
  Registration registration;
  FragmentLocator fragment_locator;
  ChunkReports reports;
  HeartbeatService heartbeats;

 private:
  StepResult ExpireLeases();

  const Nanos lease_sweep_interval_;
};

}  // namespace picket
