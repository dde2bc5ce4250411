// Tells the AgeClock what the hosts' clocks say, and serves AGE_CLOCK. Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/chunks/servers/known_servers.h"
#include "master/metadata/metadata.h"
#include "master/operations/health/activity_service.h"
#include "proto/operations.pb.h"

namespace picket {

class ClockService {
 public:
  ClockService(Metadata& metadata, const ServerTable& servers, const KnownServers& known,
               const ActivityService& activity, const Endpoint& advertised)
      : metadata_(metadata), servers_(servers), known_(known), activity_(activity), advertised_(advertised) {}

  // Before server->Start.
  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);

 private:
  AgeClock& age_clock() const { return metadata_.store.age_clock(); }
  // A host has one vote, however many servers it runs.
  ClockVotes CountVotes() const;
  StepResult Observe();
  proto::AgeClockResponse Describe() const;
  Task<Result<proto::AgeClockResponse>> Show() const;
  Result<proto::AgeClockResponse> Accept(const proto::AgeClockRequest& request, Batch* batch);

  Metadata& metadata_;
  const ServerTable& servers_;
  const KnownServers& known_;
  const ActivityService& activity_;
  const Endpoint& advertised_;
};

}  // namespace picket
