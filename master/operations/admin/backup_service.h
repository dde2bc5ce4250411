// METADATA_BACKUP: a copy of all metadata as they are at one moment, while the master goes on.
//
// 1. A backup is read from one cursor, so it is whole: what is written meanwhile is not in it, and all that is in it was
//    durable.
// 2. Nobody waits for it for longer than a small piece takes to read, and the cache stays as it is.
// 3. The last piece may be asked for again: an answer that was lost ends no backup. One that nobody goes on with is
//    forgotten after kIdle, since LevelDB keeps the old tables for it. A complete one gives way to a new one.
// 4. Superusers only: it holds every name there is. Keys in it are sealed under the cluster's secret, which is not in it.
// Runs on the master's executor; rows are read through Env::Offload.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "common/env/env.h"
#include "common/identity/cluster_secret.h"
#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/meta_store.h"
#include "proto/metadata_backup.pb.h"

namespace picket {

class BackupService {
 public:
  BackupService(Env& env, MetaStore& store, const Namespace& names, const ClusterSecret& secret);
  ~BackupService();

  // Before server->Start.
  void Register(RpcServer* server);
  Task<Result<proto::MetadataBackupResponse>> Serve(proto::MetadataBackupRequest request);
  // Only clients are limited by kMaxBackups, so that their slow or abandoned copies cannot block the master's own.
  enum class Reader { kClient, kSchedule, kArchive };
  // Serve without the check of the caller.
  Task<Result<proto::MetadataBackupResponse>> NextPiece(proto::MetadataBackupRequest request, Reader reader = Reader::kClient);
  // Reads last_served_ns from that file, and keeps it there from now on. A missing or damaged file means never.
  Task<> LoadLastBackup(std::string file);
  // When a client last received the end of a backup from this master; 0: never.
  int64_t last_served_ns() const { return last_served_ns_; }
  // Releases the tables that the backup holds.
  void Forget(uint64_t backup) { backups_.erase(backup); }
  const MetaStore& store() const { return store_; }
  size_t under_way() const { return CountWithoutArchive(); }

  static constexpr size_t kPiece = 256 << 10;     // bytes read at a time, about: …
  static constexpr size_t kMaxPiece = 1 << 20;    // … a row may be larger
  static constexpr int kPauses = 3;               // after each, as long as it took, that many times
  static constexpr Nanos kLongestPause = 100ms;
  static constexpr size_t kMaxBackups = 2;     // at a time
  static constexpr Nanos kIdle = 2min;

 private:
  struct Backup;
  Result<std::shared_ptr<Backup>> Find(const proto::MetadataBackupRequest& request, Reader reader);
  size_t CountWithoutArchive() const;
  void ForgetIdle();
  // Ends when no backup is left.
  Task<> WatchIdle();
  void ForgetOldestComplete();

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  const ClusterSecret& secret_;
  std::map<uint64_t, std::shared_ptr<Backup>> backups_;
  bool watching_ = false;
  int64_t last_served_ns_ = 0;
  std::string last_backup_file_;
  bool saving_last_backup_ = false;
};

}  // namespace picket
