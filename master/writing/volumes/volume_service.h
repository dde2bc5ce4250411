// The RPC VOLUME (volumes.proto), and the life of a volume from its creation to its deletion.
//
// One batch creates the directory, the lock file, the guard and the quota, so a volume has all of them or none. Every
// inode in it names it, and none can leave it. Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/writing/files/purge_queue.h"
#include "master/writing/volumes/volume_holders.h"
#include "master/writing/volumes/volume_listing.h"

namespace picket {

class VolumeService {
 public:
  static constexpr uint64_t kMinSize = uint64_t{1} << 20;
  static constexpr uint64_t kMaxSize = uint64_t{1} << 60;

  struct Defaults {
    uint32_t replication = 3;
    uint64_t chunk_size = 64 << 20;
  };

  VolumeService(Env& env, Changes changes, Namespace& names, AttachmentTable& attachments, PurgeQueue& purge,
                Defaults defaults)
      : env_(env),
        changes_(changes),
        names_(names),
        attachments_(attachments),
        purge_(purge),
        defaults_(defaults),
        holders_(env, changes, names, attachments),
        listing_(env, names, attachments, defaults.replication) {}

  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);
  VolumeHolders& holders() { return holders_; }
  const VolumeListing& listing() const { return listing_; }

 private:
  using Request = proto::VolumeRequest;
  using Response = proto::VolumeResponse;

  Task<Result<Response>> Serve(Request request, Mono deadline);
  Result<Response> Change(const Request& request, Batch* batch);
  // The revision of the snapshot that the request clones; 0 if it names none.
  Result<uint64_t> SourceOf(const Request& request) const;
  Status Create(const Request& request, Batch* batch);
  Status Resize(const Request& request, const FoundVolume& volume, Batch* batch);
  Status Remove(const Request& request, FoundVolume volume, Batch* batch);
  Status FinishClone(const Request& request, FoundVolume volume, Batch* batch);
  // False, and no change, if it has snapshots.
  Result<bool> Delete(FoundVolume volume, Batch* batch);
  StepResult DeleteRemoved(const TaskContext& task);

  Env& env_;
  const Changes changes_;
  Namespace& names_;
  AttachmentTable& attachments_;
  PurgeQueue& purge_;
  const Defaults defaults_;
  VolumeHolders holders_;
  VolumeListing listing_;
  InodeId examined_;  // by DeleteRemoved
};

}  // namespace picket
