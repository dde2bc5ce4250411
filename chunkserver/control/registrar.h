// One registration with the master: mutual proof of the cluster's secret, then the epoch mark, durable
// before the first report (F13), then the full report.
// Runs on the chunkserver's executor.
#pragma once

#include <string>

#include "chunkserver/disk/server_state.h"
#include "chunkserver/fence/fence.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"
#include "common/identity/server_proof.h"
#include "common/rpc/master_channel.h"
#include "proto/chunkserver_master.pb.h"

namespace picket::cs {

struct MasterSession {
  uint64_t number = 0;
  Nanos heartbeat = 3s;
  std::vector<std::string> standbys;
  int64_t clock_offset_ms = 0;  // from that master
};

class Registrar {
 public:
  struct Options {
    Endpoint advertise;
    std::string rack;
    uint64_t reserve_bytes = 0;  // not offered
    uint64_t capacity_bytes = 0;  // at most this is offered to replicas; 0: no limit
    bool takes_large_puts = false;
    // The number of the SecurityState here, and where another one from the master goes.
    std::function<uint64_t()> security_number;
    std::function<void(const std::string&)> learn_security;
    std::function<proto::Space()> describe_disks;  // DiskKeeper::Describe
    std::function<void(proto::Space*)> add_damage;  // DiskKeeper::AddDamage
    std::function<std::shared_ptr<const ChangeLog>(uint64_t)> changes_since;  // StandbyReports::ChangesSince
  };
  Registrar(Env& env, const Self& self, const ClusterSecret& secret, ServerState& state, ReplicaStore& store,
            MasterChannel& master, TokenVerifier& verifier, Options options)
      : env_(env),
        self_(self),
        secret_(secret),
        state_(state),
        store_(store),
        master_(master),
        verifier_(verifier),
        options_(std::move(options)) {}

  // Registers and reports. WRONG_CLUSTER, PERMISSION_DENIED (a secret differs), HISTORY_LOST, STALE_EPOCH,
  // or what the network says.
  Task<Result<MasterSession>> Register();
  // Every replica, in pages. An order that was judged by an older mark and is still under way is waited for: no
  // delete of an old master takes a replica away that the new one was told of (F13).
  // With `untold`, what the master was not told as a standby, the report is a short one if the master can confirm it.
  Task<Status> ReportAll(uint64_t session, std::shared_ptr<const ChangeLog> untold = nullptr);
  Task<proto::Space> Space();
  const Options& options() const { return options_; }
  // Asks the master, with the proof that a server of the cluster speaks.
  template <class Response, class Request>
  Task<Result<Response>> Tell(proto::Method method, Request request, Nanos timeout) {
    std::string message = request.SerializeAsString();
    Payload proof(Buffer::Copy(ServerProof(secret_, method, message)));
    auto reply = co_await master_.Call(method, std::move(message), std::move(proof), timeout);
    if (!reply) co_return Fail(std::move(reply).error());
    Response response;
    if (!response.ParseFromString(reply->body)) co_return Fail(Code::kCorrupt, "the master's response does not parse");
    co_return std::move(response);
  }

  static constexpr uint32_t kProtocol = 1;
  static constexpr size_t kPageReplicas = 2000;
  static constexpr size_t kFirstPageReplicas = 100;  // the master may send it back, to take others' reports first
  static constexpr Nanos kCallTimeout = 5s;
  static constexpr int kPageAttempts = 3;
  static constexpr Nanos kPageTimeout = 20s;  // pages of many servers wait for their turn at the master

 private:
  // How far a report has got.
  struct Listing {
    std::shared_ptr<const ChangeLog> untold;  // null: every replica is listed
    ChunkId after;
    uint64_t omitted_digest = 0;
  };
  // Looks at no more than `most` replicas. Returns whether they were the last.
  Task<bool> AddReplicas(Listing* listing, size_t most, proto::ChunkReportRequest* page);
  // Once or again.
  Task<Result<proto::ChunkReportResponse>> Deliver(proto::ChunkReportRequest page);

  static constexpr int kStepsPerShortPage = 50;  // the master must hear of the server

  Env& env_;
  const Self& self_;
  const ClusterSecret& secret_;
  ServerState& state_;
  ReplicaStore& store_;
  MasterChannel& master_;
  TokenVerifier& verifier_;
  const Options options_;
};

}  // namespace picket::cs
