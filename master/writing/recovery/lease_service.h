// The calls about leases that anybody may make: LIST_LEASES, SHOW_LEASE, RECOVER_LEASE (client_master.proto).
//
// A path means the session of the file of that name; when that has none, the pending overwrites that will take
// the name when they are closed.
// Runs on the master's executor.
#pragma once

#include <optional>
#include <vector>

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/session_table.h"
#include "master/writing/recovery/recovery.h"
#include "proto/client_master.pb.h"

namespace picket {

class LeaseService {
 public:
  LeaseService(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions,
               OpenFiles& files, Recoverer& recoverer)
      : env_(env),
        store_(store),
        changes_(changes),
        names_(names),
        sessions_(sessions),
        files_(files),
        recoverer_(recoverer) {}

  // Before server->Start.
  void Register(RpcServer* server);

  static constexpr uint32_t kPage = 200;        // leases in one answer
  static constexpr size_t kScanStep = 256;      // sessions looked at between two yields

 private:
  Task<Result<proto::ListLeasesResponse>> List(proto::ListLeasesRequest request, Mono deadline);
  Task<Result<proto::ShowLeaseResponse>> Show(proto::ShowLeaseRequest request);
  Task<Result<proto::RecoverLeaseResponse>> Recover(proto::RecoverLeaseRequest request, Mono deadline);

  Result<proto::LeaseInfo> Describe(const SessionTable::Session& session) const;
  // Inodes with a session that the path means.
  Result<std::vector<InodeId>> Targets(const Resolved& at) const;
  Task<Status> Pause(Mono deadline, const char* what);

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  OpenFiles& files_;
  Recoverer& recoverer_;
};

}  // namespace picket
