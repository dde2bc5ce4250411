// The server's data directories, each on a disk of its own: notices one that fails, takes it out alone, and adds and
// removes others by order (MANAGE_DISKS).
//
// 1. Every directory has a DirectoryProbe. One that fails is out, with every replica on it: they are reported gone,
//    and the master repairs. For one that hangs every call fails after a while (Fs), and so it is out too. It is taken
//    back when it has passed several tests in a row.
// 2. What is lost leaves a tombstone in memory. Without it a late order of this boot could create the replica anew,
//    empty, under the marks of the one that had the data (F21).
// 3. The last directory is never taken out; Describe tells the master what it can still do. If it cannot be read, or
//    can be written again after it could not, the server starts again: with other open files and a new incarnation.
// 4. Nothing is removed from a directory that goes. When it comes back, what is newer elsewhere counts, and nobody
//    vouches for its unsealed replicas.
// Runs on the chunkserver's executor.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "chunkserver/disk/data_dirs.h"
#include "chunkserver/fence/lease_holder.h"
#include "chunkserver/fence/order_gate.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/maintenance/scrub_log.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"
#include "common/identity/cluster_secret.h"
#include "common/identity/directory_probe.h"
#include "proto/disks.pb.h"

namespace picket::cs {

class DiskKeeper {
 public:
  struct Options {
    uint64_t reserve_bytes = 0;
    Nanos patience{};               // after which a disk that hangs has failed
    std::function<void()> restart;  // see ChunkserverOptions
  };
  DiskKeeper(Env& env, OrderGate& gate, ServerState& state, ReplicaStore& store, LeaseHolder& leases,
             ChangeLog& changes, const TokenVerifier& keys, const ClusterSecret& secret, Options options)
      : env_(env),
        gate_(gate),
        state_(state),
        store_(store),
        leases_(leases),
        changes_(changes),
        keys_(keys),
        secret_(secret),
        options_(std::move(options)),
        changing_(env) {}

  // At a start, after the store has read the first of them: reads the others.
  Task<Status> Open(DataDirs dirs);
  // Tests the directories until Stop. `changed` is called when Describe has something new.
  void Watch(std::function<void()> changed);
  void Stop();
  // Only the fields `disks` and `disk_faults`.
  proto::Space Describe() const;
  // Fills the field `damage`. A directory is not blamed for the one that had its path before.
  void AddDamage(const ScrubLog& log, proto::Space* space) const;
  Task<Result<proto::ManageDisksResponse>> Manage(proto::ManageDisksRequest request, Mono deadline);

  static constexpr size_t kPage = 5000;  // chunks in an answer
  static constexpr Nanos kDamageCountsFor = 24h * 30;

 private:
  struct Row {
    std::optional<DataDir> dir;  // locked while it serves
    DiskPtr disk;                // null: it does not
    std::string failed;          // why
    std::unique_ptr<DirectoryProbe> probe;
    DirectoryProbe::Finding finding;  // the latest
    bool locked = false;              // by fscrypt, at the latest test
    uint32_t passes = 0;              // tests in a row, while it does not serve
    uint32_t passes_needed = 3;       // to be taken back; doubles with each attempt
  };
  enum class IfEmpty { kCreate, kRefuse };

  void StartProbe(const std::string& path);
  void Note(const std::string& path, const DirectoryProbe::Finding& finding);
  proto::Space::Disks StateOfServing(const Row& row) const;
  // Notices a directory that is gone without waiting for its probe. Writes nothing.
  Task<> Look();
  Task<> GiveUp(std::string path);
  Task<> TakeBack(std::string path);
  Task<> Restart();
  // Loses every replica on it, and lets the directory go.
  Task<> TakeOut(DiskPtr disk);
  // Returns whether a replica of the chunk was on that disk.
  Task<bool> Lose(ChunkId chunk, DiskPtr disk);
  Task<Status> Add(std::string path, IfEmpty if_empty);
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
  const Options options_;
  FifoLock changing_;  // one change of the directories at a time
  std::function<void()> changed_;
  bool stopped_ = false;
  std::map<std::string, Row> rows_;  // by path
  std::set<std::string> removed_;    // by order, in this boot
};

}  // namespace picket::cs
