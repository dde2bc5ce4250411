// The server's data directories, each on a disk of its own: notices one that fails, takes it out alone, and adds and
// removes others by order (MANAGE_DISKS).
//
// 1. Every directory is tried again and again: its identity is there, and a page can be written and synced. One that
//    fails twice running is out, with every replica on it: they are reported gone, and the master repairs. A full
//    disk has not failed, nor has one that could not be tried for lack of descriptors or memory;
//    for one that hangs every call fails after a while (Fs), and so it is out too.
// 2. What is lost leaves a tombstone in memory. Without it a late order of this boot could create the replica anew,
//    empty, under the marks of the one that had the data (F21).
// 3. The last directory is never taken out: what it still can do it does.
// 4. Nothing is removed from a directory that goes. When it comes back, what is newer elsewhere counts, and nobody
//    vouches for its unsealed replicas.
// Runs on the chunkserver's executor.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "chunkserver/disk/data_dirs.h"
#include "chunkserver/fence/lease_holder.h"
#include "chunkserver/fence/order_gate.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"
#include "common/identity/cluster_secret.h"
#include "proto/disks.pb.h"

namespace picket::cs {

class DiskKeeper {
 public:
  DiskKeeper(Env& env, OrderGate& gate, ServerState& state, ReplicaStore& store, LeaseHolder& leases,
             ChangeLog& changes, const TokenVerifier& keys, const ClusterSecret& secret, uint64_t reserve_bytes)
      : env_(env),
        gate_(gate),
        state_(state),
        store_(store),
        leases_(leases),
        changes_(changes),
        keys_(keys),
        secret_(secret),
        reserve_bytes_(reserve_bytes),
        changing_(env),
        stopping_(env) {}

  // At a start, after the store has read the first of them: reads the others.
  Task<Status> Open(DataDirs dirs);
  // Until Stop.
  Task<> Run();
  void Stop() {
    stopped_ = true;
    stopping_.NotifyAll();
  }
  Task<Result<proto::ManageDisksResponse>> Manage(proto::ManageDisksRequest request, Mono deadline);

  static constexpr Nanos kCheckEvery = 10s;
  static constexpr size_t kPage = 5000;  // chunks in an answer

 private:
  struct Row {
    std::optional<DataDir> dir;  // locked while it serves
    DiskPtr disk;                // null: it does not
    std::string failed;          // why
  };

  // What is wrong with it; nothing: empty.
  Task<std::string> Try(std::string dir);
  static Task<bool> CheckOne(DiskKeeper* self, std::string path);
  Task<> Check(std::string path);
  // Loses every replica on it, and lets the directory go.
  Task<> TakeOut(DiskPtr disk);
  Task<Status> Add(std::string path);
  Task<Status> Remove(std::string path);
  // The list of directories, in each of them and in `also`.
  Task<> SaveList(std::string also = "");
  Task<proto::ManageDisksResponse> List(bool brief);
  proto::ManageDisksResponse Content(const std::string& path, ChunkId after) const;

  Env& env_;
  OrderGate& gate_;
  ServerState& state_;
  ReplicaStore& store_;
  LeaseHolder& leases_;
  ChangeLog& changes_;
  const TokenVerifier& keys_;
  const ClusterSecret& secret_;
  const uint64_t reserve_bytes_;
  FifoLock changing_;  // one change of the directories at a time
  Signal stopping_;
  bool stopped_ = false;
  std::map<std::string, Row> rows_;  // by path
  std::set<std::string> removed_;    // by order, in this boot
};

}  // namespace picket::cs
