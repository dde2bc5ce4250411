// What callers are told about volumes. Changes nothing. Runs on the master's executor.
#pragma once

#include <string>

#include "master/writing/attachments/attachment_table.h"
#include "master/writing/volumes/volume.h"
#include "proto/volumes.pb.h"

namespace picket {

class VolumeListing {
 public:
  VolumeListing(Env& env, const Namespace& names, const AttachmentTable& attachments, uint32_t default_replication)
      : env_(env), names_(names), attachments_(attachments), default_replication_(default_replication) {}

  Result<proto::VolumeResponse> Get(const proto::VolumeRequest& request) const;
  // A page can be empty although more follow.
  Result<proto::VolumeResponse> List(const proto::VolumeRequest& request) const;
  // For the cluster's status: how many volumes are held by mounts that are silent, and how many are full. Both are
  // empty if there is none. They name no volume, because every user may ask.
  std::string DescribeSilent() const;
  std::string DescribeFull() const;

 private:
  static constexpr size_t kNamesPerPage = 128;
  static constexpr size_t kBytesPerPage = 128 << 10;
  static constexpr size_t kMaxListedMounts = 1024;  // of one shared volume

  Result<proto::VolumeInfo> Describe(const FoundVolume& volume) const;
  bool IsNearlyFull(InodeId volume) const;

  Env& env_;
  const Namespace& names_;
  const AttachmentTable& attachments_;
  const uint32_t default_replication_;
};

}  // namespace picket
