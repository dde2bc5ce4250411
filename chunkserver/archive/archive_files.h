// The files in `archive/` of the server's disks. Their content is opaque here.
//
// 1. A new file goes to the disk of the newest one while that disk works, so that a failed disk takes all or nothing.
// 2. No listing is remembered between calls, so a file that has vanished is noticed.
// Runs on the chunkserver's executor. The caller allows one change at a time.
#pragma once

#include <map>
#include <string>

#include "chunkserver/archive/archive_room.h"
#include "chunkserver/store/replica_store.h"
#include "common/identity/archive_name.h"
#include "proto/archive.pb.h"

namespace picket::cs {

class ArchiveFiles {
 public:
  using Listing = std::map<ArchiveName, DiskPtr>;

  // The archive may use three quarters of `reserve_bytes`, which replicas leave free.
  ArchiveFiles(Env& env, ReplicaStore& store, uint64_t reserve_bytes)
      : env_(env), store_(store), room_(env.fs(), reserve_bytes) {}

  Task<Listing> List();
  Task<> Describe(google::protobuf::RepeatedPtrField<proto::ArchiveFile>* out);
  // Durable on return. It may be repeated. kConflict: the file ends before `offset`.
  Task<Status> Append(ArchiveName name, uint64_t offset, Buffer data);
  // Renames a partial base, durably.
  Task<Status> Complete(ArchiveName partial);
  Task<Result<std::string>> Read(ArchiveName name, uint64_t offset, size_t size);
  Task<Status> Remove(ArchiveName name, DiskPtr disk);

  // The newest of the copies on all disks; empty if there is none.
  Task<proto::ArchiveDirectory> LoadDirectory();
  // Succeeds if one disk has it.
  Task<Status> SaveDirectory(proto::ArchiveDirectory directory);

 private:
  Task<Result<DiskPtr>> DiskForNewFile(Listing files);
  Task<Status> Write(ArchiveName name, DiskPtr disk, uint64_t offset, Buffer data);
  // Creates nothing where the disk has been unmounted or wiped.
  Task<Status> MakeDirectory(DiskPtr disk);

  Env& env_;
  ReplicaStore& store_;
  ArchiveRoom room_;
};

}  // namespace picket::cs
