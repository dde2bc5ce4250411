#include "master/writing/volumes/volume_listing.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/printable.h"
#include "common/base/volume_paths.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/writing/files/directory_defaults.h"

namespace picket {

Result<proto::VolumeInfo> VolumeListing::Describe(const FoundVolume& volume) const {
  PICKET_ASSIGN(data, names_.Get(volume.id));
  proto::VolumeInfo info;
  info.set_name(volume.name);
  info.set_inode(volume.id.value);
  if (volume.state().clone_of() != 0) info.set_state(proto::VolumeInfo::CLONING);
  if (volume.state().removed()) info.set_state(proto::VolumeInfo::REMOVED);
  info.set_shared(volume.state().shared());
  info.set_owner(volume.top.inode.owner());
  if (const auto quota = names_.quotas().all().find(volume.id); quota != names_.quotas().all().end()) {
    info.set_size(quota->second.max_size());
    info.set_used(quota->second.size() + attachments_.UnsealedOf(volume.id, quota->second));
  }
  info.set_replication(data.inode.replication());
  const auto source = names_.snapshots().all().find(volume.state().clone_of());
  if (source != names_.snapshots().all().end()) {
    info.set_source_volume(NameOfVolume(names_, InodeId(source->second.directory())));
    info.set_source_snapshot(source->second.name());
  }
  const SnapshotIndex& snapshots = names_.snapshots().index();
  info.set_snapshots(
      static_cast<uint32_t>(snapshots.Of(volume.id).all.size() + snapshots.Of(volume.top.id).all.size()));
  for (const record::Guard::Volume::Grant& stored : volume.state().grants()) {
    proto::VolumeInfo::Grant& grant = *info.add_grants();
    grant.set_id(stored.id());
    grant.set_host(stored.host());
  }
  std::vector<uint64_t> attached = attachments_.OfVolume(volume.id);
  attached.resize(std::min(attached.size(), kMaxListedMounts));
  for (const uint64_t id : attached) {
    const AttachmentTable::Attachment& attachment = *attachments_.Find(id);
    proto::VolumeInfo::Mount& mount = *info.add_mounts();
    mount.set_attachment(id);
    mount.set_id(attachment.row.volume_id());
    mount.set_user(attachment.row.principal());
    mount.set_address(attachment.row.address());
    mount.set_mount_point(Abbreviated(attachment.row.mount_point()));
    mount.set_renewed_ms_ago((env_.Now() - attachment.renewed) / 1ms);
    mount.set_silent(attachments_.IsSilent(attachment));
    mount.set_ending(attachment.ended());
  }
  return info;
}

Result<proto::VolumeResponse> VolumeListing::Get(const proto::VolumeRequest& request) const {
  const auto volume = FindVolume(names_, &request.caller(), request.name());
  PICKET_ASSIGN(info, volume ? Describe(*volume) : Fail(volume.error()));
  proto::VolumeResponse response;
  *response.add_volumes() = std::move(info);
  return response;
}

Result<proto::VolumeResponse> VolumeListing::List(const proto::VolumeRequest& request) const {
  proto::VolumeResponse response;
  proto::ListRequest listing;
  listing.set_path(std::string(kVolumesPath));
  *listing.mutable_caller() = request.caller();
  PICKET_ASSIGN(at, CheckAccess(names_, listing));
  if (!at.id) return response;
  PICKET_ASSIGN(entries, names_.List(at.id, request.name(), kNamesPerPage));
  size_t bytes = 0;
  for (const Entry& entry : entries) {
    if (bytes >= kBytesPerPage) return response;
    response.set_next(entry.inode.name());
    const auto volume = FindVolume(names_, &request.caller(), entry.inode.name());
    if (!volume) {
      const Code code = volume.error().code;
      if (code == Code::kNotFound || code == Code::kPermissionDenied || code == Code::kInvalidArgument) continue;
      return Fail(volume.error());
    }
    PICKET_ASSIGN(info, Describe(*volume));
    bytes += info.ByteSizeLong();
    *response.add_volumes() = std::move(info);
  }
  if (entries.size() < kNamesPerPage) response.clear_next();
  return response;
}

std::string VolumeListing::DescribeSilent() const {
  const auto silent = std::ranges::count_if(attachments_.all(), [this](const auto& entry) {
    const AttachmentTable::Attachment& attachment = entry.second;
    return attachment.row.volume() != 0 && !attachment.ended() && attachments_.IsSilent(attachment);
  });
  if (silent == 0) return "";
  return fmt::format("{} {} silent, and nobody has taken over", silent,
                     silent == 1 ? "mount of a volume is" : "mounts of volumes are");
}

bool VolumeListing::IsNearlyFull(InodeId volume) const {
  const auto found = names_.quotas().all().find(volume);
  if (found == names_.quotas().all().end() || names_.guards().VolumeOf(volume)->removed()) return false;
  const record::Quota& quota = found->second;
  const uint64_t margin = quota.max_size() / 20 + attachments_.UnsealedOf(volume, quota);
  if (quota.size() + margin >= quota.max_size()) return true;
  const auto data = names_.Get(volume);
  const uint64_t above = data ? QuotaLimits(names_).FreeBytes(*data).value_or(UINT64_MAX) : UINT64_MAX;
  if (above == UINT64_MAX) return false;
  const auto policy = PolicyAt(names_, *data);
  return policy && above / policy->replication.value_or(default_replication_) <= margin;
}

std::string VolumeListing::DescribeFull() const {
  const auto full = std::ranges::count_if(names_.guards().volumes(), [this](InodeId id) { return IsNearlyFull(id); });
  return full == 0 ? ""
                   : fmt::format("{} {} at least 95% full, or near the quota of a parent directory", full,
                                 full == 1 ? "volume is" : "volumes are");
}

}  // namespace picket
