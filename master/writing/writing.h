// The part of an active master that serves clients: files, write sessions, grants, lease recovery, mounts and objects.
#pragma once

#include <functional>
#include <string>

#include "master/chunks/chunks.h"
#include "master/writing/attachments/attachment_reaper.h"
#include "master/writing/attachments/attachment_service.h"
#include "master/writing/attachments/attachment_table.h"
#include "master/writing/attachments/files_in_use.h"
#include "master/writing/attachments/flock_exclusion.h"
#include "master/writing/attachments/lock_service.h"
#include "master/writing/attachments/lock_table.h"
#include "master/writing/attachments/open_file_reports.h"
#include "master/writing/files/deletion_audit.h"
#include "master/writing/files/goal_changes.h"
#include "master/writing/files/held_locks.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/overtaken_changes.h"
#include "master/writing/files/purge_queue.h"
#include "master/writing/files/replace_guard.h"
#include "master/writing/files/session_table.h"
#include "master/writing/files/trash.h"
#include "master/writing/guards/guard_service.h"
#include "master/writing/guards/mirror_service.h"
#include "master/writing/leases/attempt.h"
#include "master/writing/leases/fenced_orders.h"
#include "master/writing/leases/grant.h"
#include "master/writing/leases/lease_giver.h"
#include "master/writing/leases/standing_grant.h"
#include "master/writing/mirrors/dormant_settings.h"
#include "master/writing/objects/object_expiry.h"
#include "master/writing/objects/object_service.h"
#include "master/writing/objects/upload_expiry.h"
#include "master/writing/recovery/lease_service.h"
#include "master/writing/recovery/recovery.h"
#include "master/writing/service/acl_service.h"
#include "master/writing/service/chunk_service.h"
#include "master/writing/service/concat.h"
#include "master/writing/service/entry_restorer.h"
#include "master/writing/service/file_service.h"
#include "master/writing/service/open_service.h"
#include "master/writing/service/quota_service.h"
#include "master/writing/service/snapshot_scheduler.h"
#include "master/writing/service/snapshot_service.h"
#include "master/writing/service/stream_service.h"
#include "master/writing/service/token_service.h"
#include "master/writing/service/truncate_service.h"
#include "master/writing/service/whole_files.h"
#include "master/writing/service/xattr_service.h"
#include "master/writing/volumes/volume_service.h"
#include "master/writing/write/add_chunk.h"
#include "master/writing/write/chunk_copier.h"
#include "master/writing/write/chunk_suspender.h"
#include "master/writing/write/commit_seal.h"
#include "master/writing/write/reserved_chunks.h"
#include "master/writing/write/shared_chunks.h"

namespace picket {

// What Writing asks of the parts above it.
class WritingUpcalls {
 public:
  virtual ~WritingUpcalls() = default;
  // An error if no replica of the chunk can come back.
  virtual Status CheckNotLost(ChunkId chunk) const = 0;
  // Why a session or an attachment must end although it may be renewed; else empty.
  virtual std::string ReasonToEnd(const SessionTable::Session& session) const = 0;
  virtual std::string ReasonToDetach(const record::Attachment& attachment) const = 0;
};

class Writing {
 public:
  using Recover = std::function<Task<Result<Entry>>(Recoverer::Ask)>;

  Writing(Env& env, const MasterOptions& o, Metadata& m, Chunks& c);
  // For tests without chunkservers: handlers call `recover` in the place of Recoverer::Recover.
  Writing(Env& env, const MasterOptions& o, Metadata& m, Chunks& c, const Recover& recover);

  // In this order.
  void Connect(const WritingUpcalls* upcalls);
  Task<Status> Load();
  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);

 private:
  Granter::Options GrantOptions(const MasterOptions& o) const;
  Recoverer::Options RecoveryOptions(const MasterOptions& o);
  OpenService::Options OpenOptions(const MasterOptions& o, Chunks* c, Recover recover);
  Status CheckNotLost(const ChunkTable& chunks, InodeId file, uint64_t index) const;

  Env& env_;
  const WritingUpcalls* upcalls_ = nullptr;

 public:
  // Files, sessions and mounts.
  SessionTable sessions;
  AttachmentTable attachments;
  HeldLocks held_locks;
  OvertakenChanges overtaken;
  RangeLockTable range_locks;
  FlockExclusion flocks;
  PurgeQueue purge;
  FilesInUse files_in_use;
  DeletionAudit deletion_audit;
  SharedChunks shared_chunks;
  OpenFiles files;
  Trash trash;
  ReplaceGuard replace_guard;
  // Open chunks.
  FencedOrders fenced_orders;
  Attempts attempts;
  ChunkCopier copier;
  LeaseGiver giver;
  ReservedChunks reserved;
  Granter granter;
  StandingGrants standing;
  CommitSeal commit_seal;
  ChunkSuspender suspender;
  AddChunk add_chunk;
  Recoverer recoverer;
  GoalChanges goals;
  // Handlers and tasks.
  FileService file_service;
  WholeFiles whole_files;
  ObjectService objects;
  UploadExpiry upload_expiry;
  ObjectExpiry object_expiry;
  OpenService open_service;
  TruncateService truncate;
  Concat concat;
  GuardService guard_service;
  MirrorService mirrors;
  QuotaService quotas;
  AclService acls;
  XattrService xattrs;
  SnapshotService snapshots;
  SnapshotScheduler snapshot_scheduler;
  EntryRestorer entry_restorer;
  ChunkService chunk_service;
  TokenService tokens;
  LeaseService lease_service;
  StreamService streams;
  AttachmentService attachment_service;
  RangeLockService range_lock_service;
  OpenFileReports open_file_reports;
  AttachmentReaper attachment_reaper;
  VolumeService volumes;
  DormantSettings dormant_settings;
};

}  // namespace picket
