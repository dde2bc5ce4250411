// A chunkserver's heartbeat: it lives, what it has room for, what changed, the primary leases it wants extended
// because it takes mutations, and what it would like to let go for good (consent.h). Beats of a session are
// numbered: a late one is answered, and undoes nothing that a newer one told.
// Extensions and offers are judged in slices. A consent may be older than its response: the server counts its
// validity from when it sent the request. All are withdrawn if safe mode begins or a newer beat arrives between slices.
// Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/servers/token_keys.h"
#include "master/chunks/state/chunk_report.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/consent.h"
#include "master/chunks/state/safe_mode.h"
#include "master/metadata/txn/serving.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

class HeartbeatService {
 public:
  HeartbeatService(Env& env, MetaStore& store, ChunkTable& chunks, ServerTable& servers, LeaseTable& leases,
                   ChunkReports& reports, Serving& serving, const TokenKeys& keys, const ChunkView& view,
                   const SafeMode& safe_mode)
      : env_(env),
        store_(store),
        chunks_(chunks),
        servers_(servers),
        leases_(leases),
        reports_(reports),
        serving_(serving),
        keys_(keys),
        view_(view),
        safe_mode_(safe_mode) {}

  // Before server->Start.
  void Register(RpcServer* server);
  // `observer` gets the `activity` of each heartbeat that is not late.
  using ActivityObserver = std::function<void(const Server&, const std::string& activity)>;
  void OnActivity(ActivityObserver observer) { on_activity_ = std::move(observer); }
  // Archiver::AwaitArchived.
  void SetArchiveBarrier(ArchiveBarrier barrier) { archived_ = std::move(barrier); }

 private:
  static constexpr int kSlice = 256;  // records read between two turns of the executor

  // kNotFound: not the session of a registered server; it registers again.
  Task<Result<proto::HeartbeatResponse>> Serve(proto::HeartbeatRequest request);
  // The part that reads no record.
  proto::HeartbeatResponse Beat(Server* server, const proto::HeartbeatRequest& request, bool late);
  // The lease of a committed version without an attempt under way, asked for by one of its members.
  bool MayExtend(const Server& server, ChunkId chunk, Version version) const;
  void Extend(const Server& server, const proto::HeartbeatRequest::Extension& wanted,
              proto::HeartbeatResponse* response);
  bool MayConsent() const;
  // Adds one offer to the response if it may go. `offer` counts the tombstones, and then the quarantine.
  void Consent(const proto::HeartbeatRequest& request, int offer, proto::HeartbeatResponse* response) const;

  Env& env_;
  MetaStore& store_;
  ChunkTable& chunks_;
  ServerTable& servers_;
  LeaseTable& leases_;
  ChunkReports& reports_;
  Serving& serving_;
  const TokenKeys& keys_;
  const ChunkView& view_;
  const SafeMode& safe_mode_;
  ActivityObserver on_activity_;
  ArchiveBarrier archived_;
};

}  // namespace picket
