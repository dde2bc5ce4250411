// What operators want of chunkservers, durably (operations.proto ServerDuty). Its copy in the server table is what
// placement, grants, repair and balancing go by.
//
// 1. A row for each server that is not in service, at most kMax. It stays when the server goes: one that was let go
//    and comes back is not used until an operator takes it in again.
// 2. Maintenance ends at its time (Departures sees to it): then a server that is away is missed.
// Runs on the master's executor.
#pragma once

#include <map>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/store/meta_store.h"
#include "proto/operations.pb.h"

namespace picket {

Duty DutyOf(const proto::ServerDuty& row);

class ServerDuties {
 public:
  ServerDuties(Env& env, MetaStore& store, ServerTable& servers);

  // After MetaStore::Open.
  Status Load();
  // Into `batch`; what is asked from then on. kUnavailable: too many are out of service.
  Status Set(Batch* batch, ServerId server, proto::ServerDuty::Kind kind, int64_t until_ns = 0);

  const std::map<ServerId, proto::ServerDuty>& all() const { return duties_; }
  // In service: a row that says so.
  proto::ServerDuty Of(ServerId server) const;
  bool IsOver(const proto::ServerDuty& duty) const;

  static constexpr size_t kMax = ServerTable::kMaxServers;

 private:
  void Tell();

  Env& env_;
  MetaStore& store_;
  ServerTable& servers_;
  std::map<ServerId, proto::ServerDuty> duties_;
};

}  // namespace picket
