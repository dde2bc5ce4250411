// GATEWAYS and FORGET_GATEWAY (gateways.proto). A gateway is listed for clients while it announces itself. It is known,
// durably, from its first announcement until an operator forgets it. Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "common/identity/encryption_watch.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/change.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/operations/admin/gateway_reach.h"
#include "master/writing/files/file_layout.h"
#include "proto/gateways.pb.h"

namespace picket {

// The RPC address, which identifies a gateway.
inline Endpoint GatewayAddress(const proto::GatewayInfo& info) {
  return {info.host(), static_cast<uint16_t>(info.rpc_port())};
}

class GatewayList {
 public:
  static constexpr Nanos kDeadAfter = 15s;
  static constexpr size_t kMaxGateways = 4096;  // beyond it, one that is not running makes room
  static constexpr size_t kMaxHostBytes = 255;
  static constexpr size_t kMaxSoftwareBytes = 64;

  struct Known {
    proto::KnownGateway row;
    Mono heard;           // or when the row was loaded
    bool listed = false;  // it is running, and has announced itself to this master
    int64_t clock_offset_ms = 0;
    std::string load = {};  // a ServerLoad
    std::optional<proto::S3Certificate> s3_certificate = {};
    std::optional<GatewayReach> reach = {};  // nothing until it has announced itself to this master
    bool cut_off = false;
    EncryptionReports encryption = {};
  };

  GatewayList(Env& env, MetaStore& store, DutyHandle duty, Changes changes, const Serving& serving,
              const Namespace& names, const ServerTable& servers, FileLayout defaults);

  // Adds the stored gateways. After the store is opened.
  Status Load();
  // Before server->Start.
  void Register(RpcServer* server);
  // Notices gateways that have gone silent.
  void AddTasks(TaskRunner* tasks);

  const std::map<Endpoint, Known>& all() const { return gateways_; }

 private:
  Task<Result<proto::GatewaysResponse>> Answer(proto::GatewaysRequest request);
  Status Announce(const proto::GatewaysRequest& request);
  Status MakeRoom();
  void TakeReports(const proto::GatewaysRequest& request, Known* gateway);
  void AnswerReports(const proto::GatewaysRequest& request, proto::GatewaysResponse* response) const;
  void MarkDown(Known* gateway, proto::KnownGateway::State state, Nanos ago);
  Result<Endpoint> FindNamed(const std::string& name) const;
  Result<proto::ForgetGatewayResponse> Forget(const proto::ForgetGatewayRequest& request, Batch* batch);
  // Stages the changed rows, unless the master takes no changes now.
  void Save();
  StepResult Step();

  Env& env_;
  MetaStore& store_;
  const DutyHandle duty_;
  const Changes changes_;
  const Serving& serving_;
  const Namespace& names_;
  const ServerTable& servers_;
  const FileLayout defaults_;
  std::map<Endpoint, Known> gateways_;
  std::set<Endpoint> unsaved_;
  uint64_t version_ = 0;  // random, so that a restarted master repeats none; 0: the list has changed
};

}  // namespace picket
