// A chunkserver's registration: a mutual HMAC challenge under the cluster secret, then identity, boot and
// the mark of the newest master it has seen (design §7).
//
// 1. Both sides prove the secret before either acts on what the other says.
// 2. A server whose mark this master's history does not explain is refused, and this master stops
//    granting, deleting and creating (F12).
// 3. An older boot of a registered server is refused; a newer one ends the leases of the older (D4).
// 4. A server that registers from a new address is refused while a process with its id may still run at the old one: a
//    copy of a directory must not evict the original. The master asks the old address, so that a server that has moved
//    is admitted at once.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/identity/cluster_secret.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/history_guard.h"
#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/servers/token_keys.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/history.h"
#include "master/metadata/txn/serving.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

class Registration {
 public:
  Registration(Env& env, MetaStore& store, const ClusterSecret& secret, ServerTable& servers,
               const KnownServers& known, LeaseTable& leases, Serving& serving, const TokenKeys& keys,
               uint32_t heartbeat_ms, std::function<uint64_t(ServerId)> standby_session)
      : env_(env),
        store_(store),
        secret_(secret),
        servers_(servers),
        known_(known),
        leases_(leases),
        serving_(serving),
        keys_(keys),
        heartbeat_ms_(heartbeat_ms),
        standby_session_(std::move(standby_session)),
        history_(env, store, servers, known, serving) {}

  // Before server->Start.
  void Register(RpcServer* server);

  // kWrongCluster, kUnsupported (protocol), kInvalidArgument.
  Result<proto::RegisterBeginResponse> Begin(const proto::RegisterBeginRequest& request);

  HistoryGuard& history() { return history_; }
  const HistoryGuard& history() const { return history_; }

  // The number of the conversation in chunkserver_master.proto.
  static constexpr uint32_t kProtocol = 1;
  // Challenges given and not yet answered; the oldest goes.
  static constexpr size_t kMaxPending = 1024;
  // For the answer of a server's old address; well below the time that a chunkserver waits for its registration.
  static constexpr Nanos kProbeTimeout = 1s;

 private:
  Task<Result<proto::RegisterBeginResponse>> ServeBegin(proto::RegisterBeginRequest request);
  // kPermissionDenied (no proof, or the challenge is not this one's), kHistoryLost, kConflict (older boot, duplicate).
  Task<Result<proto::RegisterCompleteResponse>> ServeComplete(proto::RegisterCompleteRequest request);

  // What is at the address that a server had before.
  struct Probe {
    enum class Found { kUnknown, kNobody, kAnotherProcess };
    Found found = Found::kUnknown;
    Endpoint at;
  };
  Status Authenticate(const proto::RegisterCompleteRequest& request);
  // The other address at which the server sends heartbeats, or at which it was before this master started.
  std::optional<Endpoint> OldAddress(ServerId server, const Endpoint& now) const;
  Task<Probe> ProbeAt(Endpoint at, ServerId server, Incarnation newcomer);
  Status CheckUnique(ServerId server, const Endpoint& endpoint, const Probe& probe);
  Result<proto::RegisterCompleteResponse> Complete(const proto::RegisterCompleteRequest& request, const Probe& probe);

  struct Pending {
    std::string nonce;
    std::string challenge;
    uint64_t order = 0;
  };

  Env& env_;
  MetaStore& store_;
  const ClusterSecret& secret_;
  ServerTable& servers_;
  const KnownServers& known_;
  LeaseTable& leases_;
  Serving& serving_;
  const TokenKeys& keys_;
  const uint32_t heartbeat_ms_;
  const std::function<uint64_t(ServerId)> standby_session_;  // LocationMap::SessionOfHints
  std::map<ServerId, Pending> pending_;
  HistoryGuard history_;
  // The address of a process that ran beside the original. It does not get in by a mere restart of the original.
  std::map<ServerId, Endpoint> duplicates_;
  uint64_t order_ = 0;
};

}  // namespace picket
