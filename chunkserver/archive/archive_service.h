// WRITE_ARCHIVE and READ_ARCHIVE: this server's part of the metadata archive (docs/protocol/group.md).
//
// 1. A write passes the epoch fence, and goes only to a file of the writer's own timeline and epoch (I451).
// 2. A base is deleted only when a newer one of its timeline is complete, here or on the archive servers (I450).
// 3. An earlier timeline stays for the quarantine period, and until the present one is archived (I451).
// Runs on the chunkserver's executor.
#pragma once

#include <functional>

#include "chunkserver/archive/archive_files.h"
#include "chunkserver/fence/order_gate.h"
#include "common/env/sync.h"
#include "common/identity/cluster_secret.h"
#include "common/security/security_view.h"

namespace picket::cs {

class ArchiveService {
 public:
  struct Options {
    uint64_t reserve_bytes = 0;
    Nanos quarantined_for{};
  };
  ArchiveService(Env& env, OrderGate& gate, const ServerState& state, ReplicaStore& store, Options options)
      : env_(env),
        gate_(gate),
        state_(state),
        ages_(store.ages()),
        files_(env, store, options.reserve_bytes),
        quarantined_for_(options.quarantined_for),
        turn_(env) {}

  Task<Result<proto::WriteArchiveResponse>> Write(proto::WriteArchiveRequest request, Mono deadline);
  Task<Result<proto::ReadArchiveResponse>> Read(proto::ReadArchiveRequest request, Mono deadline);
  Task<Result<proto::ReadSealedKeysResponse>> ReadSealedKeys(const ClusterSecret* secret, const SecurityView* security);

 private:
  Task<Status> Append(const proto::WriteArchiveRequest* request);
  Task<Result<proto::WriteArchiveResponse>> Update(const proto::WriteArchiveRequest* request);
  // A failure is logged, and the next call tries again.
  Task<> RemoveIf(std::function<bool(const ArchiveName&)> obsolete);

  Env& env_;
  OrderGate& gate_;
  const ServerState& state_;
  const MasterAges& ages_;
  ArchiveFiles files_;
  const Nanos quarantined_for_;
  FifoLock turn_;
};

}  // namespace picket::cs
