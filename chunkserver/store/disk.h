// One data directory of the server, by rights a disk of its own.
#pragma once

#include <memory>
#include <string>

#include "chunkserver/disk/dir_sync.h"
#include "chunkserver/replica/put_log.h"
#include "chunkserver/store/quarantine.h"
#include "common/identity/encryption_watch.h"

namespace picket::cs {

struct Disk {
  Disk(Env& env, const std::string& path, const std::string& cluster, Nanos quarantined_for, PutLogLimits limits)
      : dir(path),
        replicas(path + "/replicas"),
        names(std::make_shared<DirSync>(env, replicas)),
        queue(std::make_shared<DiskQueue>(env)),
        puts(std::make_shared<PutLog>(env, path + "/puts", cluster, limits, queue)),
        index(std::make_shared<ReplicaIndex>(env, path, cluster)),
        quarantine(env, replicas, names, puts, path + "/quarantine", quarantined_for) {}

  const std::string dir;
  const std::string replicas;
  const std::shared_ptr<DirSync> names;  // of replicas
  const std::shared_ptr<DiskQueue> queue;
  const std::shared_ptr<PutLog> puts;
  const std::shared_ptr<ReplicaIndex> index;
  Quarantine quarantine;
  bool gone = false;     // nothing of it is served, and nothing is written there any more

  // Asked for each heartbeat and each new replica, and so remembered for a moment. Zeros: not known.
  SpaceInfo space;
  Mono space_asked_again{};  // when

  // Why it takes no new replica although it may have free bytes, as of the last MeasureDisk; empty if it does.
  std::string no_room;
  bool read_only = false;
  std::string fault;  // what its last test has found, if anything
  Mono over_quota_until{};

  ExaminedDirectory storage;          // as of the last ExamineDisk
  Mono examined_again = Mono::min();  // when
  bool has_secret = true;
  bool has_state = true;
};
using DiskPtr = std::shared_ptr<Disk>;

inline constexpr const char* kLacksEncryption = "it is not known to be encrypted, which the master requires";

// The disk's space for new replicas. No byte counts as free while it is out of inodes, over its quota, read-only or
// faulty; `no_room` says which, and each change of that is logged.
Task<Result<SpaceInfo>> MeasureDisk(Env* env, DiskPtr disk);
// Renews `storage`, `has_secret` and `has_state` if they are older than EncryptionWatch::kPeriod.
Task<> ExamineDisk(Env* env, DiskPtr disk, std::vector<std::string> self_encrypting);
// A write to the disk failed. Free space does not show a user's or group's quota, so only such an error does.
void NoteWriteFailure(Env* env, Disk* disk, const Error& error);

}  // namespace picket::cs
