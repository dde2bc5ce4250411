// The chunkservers that have registered in this cluster, durably: so that a master that has just started can tell
// an operator who is still away, and knows the cluster's layout (ServerTable::Layout). Locations are never persisted.
//
// 1. A row per server: where it was reached last, its rack, its software. It is written when one of these changes.
// 2. At most kMax: beyond, one that is away makes room.
// 3. One that is away although no replica is missing is no longer expected (StopExpectingAbsent). Its row stays, for
//    reports, until an operator retires it. It is expected again when it registers.
// Runs on the master's executor.
#pragma once

#include <map>

#include "common/base/ids.h"
#include "common/env/env.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/tasks/task_runner.h"
#include "proto/client_master.pb.h"

namespace picket {

// Of a stored row; see rule 3.
bool IsExpectedServer(const proto::ServerReport& row);

class KnownServers {
 public:
  KnownServers(Env& env, MetaStore& store, ServerTable& servers);

  // After MetaStore::Open.
  Status Load();
  // Notes who registers.
  void AddTasks(TaskRunner* tasks);
  // Applies to the servers that have not registered with this master, at the next note.
  void StopExpectingAbsent() { stop_expecting_ = true; }

  // Into `batch`, until it registers again.
  void Forget(Batch* batch, ServerId server);

  // Server, address, rack and software of those that are expected.
  const std::map<ServerId, proto::ServerReport>& all() const { return known_; }
  // Also those that are no longer expected.
  const std::map<ServerId, proto::ServerReport>& recorded() const { return recorded_; }

  static constexpr size_t kMax = ServerTable::kMaxServers;

 private:
  // What has changed, into `batch`.
  void Note(Batch* batch);
  void Remember(ServerId id, proto::ServerReport row);
  StepResult Step(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  ServerTable& servers_;
  bool stop_expecting_ = false;
  bool release_noted_ = false;  // in keys::kServedRelease (upgrade_order.h)
  std::map<ServerId, proto::ServerReport> known_;
  std::map<ServerId, proto::ServerReport> recorded_;
};

}  // namespace picket
