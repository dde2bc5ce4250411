#include "client/csi/kubernetes/volume_mover.h"

#include <algorithm>

#include "client/csi/base/ids.h"
#include "client/csi/base/log.h"
#include "client/csi/kubernetes/pods.h"

namespace picket::csi {
namespace {

// A node cannot have mounted a volume whose attachment does not show a grant yet.
std::string GrantOf(const AttachedVolume& volume) {
  return TextAt(volume.attachment, fmt::format("/status/attachmentMetadata/{}", kGrantKey).c_str());
}

std::unexpected<Error> CannotFence(const AttachedVolume& volume, const client::Error& error) {
  return Fail(Code::kUnavailable, fmt::format("cannot fence the volume {}: {}", volume.id, Describe(error)));
}

}  // namespace

Status VolumeMover::Move(const Verdict& group, const std::string& loss) {
  const std::string key = NameOf(group.volumes.front().attachment);
  PICKET_TRY(Complete(unfinished_[key] = {group, loss}));
  unfinished_.erase(key);
  return {};
}

Status VolumeMover::Resume() {
  Status outcome;
  std::erase_if(unfinished_, [&](const auto& entry) {
    const auto has_ended = HasEndedAGrant(entry.second.group);
    Status settled;
    if (!has_ended) settled = std::unexpected(has_ended.error());
    if (has_ended.value_or(false)) settled = Complete(entry.second);
    if (!settled) outcome = settled;
    return settled.has_value();
  });
  return outcome;
}

Status VolumeMover::Complete(const Begun& move) {
  const Verdict& group = move.group;
  for (const AttachedVolume& volume : group.volumes) PICKET_TRY(Fence(volume));
  for (const Json& pod : group.pods) {
    const Status told = api_.Warn(pod, "VolumesFenced",
                                  move.loss +
                                      ", and can no longer write to this pod's volumes; the pod is deleted, so that "
                                      "its successor can start elsewhere");
    if (!told) Log("{}", told.error().message);
    PICKET_TRY(api_.Delete(PathOfPod(pod), pod, /*force=*/true));
  }
  for (const AttachedVolume& volume : group.volumes) {
    PICKET_TRY(MarkUnused(group.node, volume));
    PICKET_TRY(api_.Delete(fmt::format("{}/{}", kAttachmentsPath, NameOf(volume.attachment)), volume.attachment));
    Log("volume {}: {}, so it is fenced and detached", volume.id, move.loss);
  }
  return {};
}

// Picket is asked, because a revocation that has timed out may have taken effect.
Result<bool> VolumeMover::HasEndedAGrant(const Verdict& group) {
  for (const AttachedVolume& volume : group.volumes) {
    const std::string grant = GrantOf(volume);
    if (grant.empty()) continue;
    const auto picket = connection_.Get();
    if (!picket) return CannotFence(volume, picket.error());
    const auto found = (*picket)->GetVolume(volume.id);
    if (!found && found.error().kind != client::ErrorKind::kNotFound) return CannotFence(volume, found.error());
    if (!found || std::ranges::count(found->grants, grant, &client::VolumeGrant::id) == 0) return true;
  }
  return false;
}

// By the grant's own ID, so a loop that was paused cannot end a later grant.
Status VolumeMover::Fence(const AttachedVolume& volume) {
  const std::string grant = GrantOf(volume);
  if (grant.empty()) return {};
  const auto picket = connection_.Get();
  if (!picket) return CannotFence(volume, picket.error());
  const auto revoked = (*picket)->RevokeVolume(volume.id, grant);
  if (revoked || revoked.error().kind == client::ErrorKind::kNotFound) return {};
  return CannotFence(volume, revoked.error());
}

// The kubelet would report that. Without it, Kubernetes takes up to a minute to notice that the attachment is gone.
Status VolumeMover::MarkUnused(const std::string& node, const AttachedVolume& volume) {
  PICKET_ASSIGN(present, api_.Find(PathOfNode(node)));
  const Json& in_use = At(present, "/status/volumesInUse");
  const Json name = fmt::format("kubernetes.io/csi/{}^{}", driver_, volume.id);
  const auto entry = std::find(in_use.begin(), in_use.end(), name);
  if (entry == in_use.end() || !IsSilent(present)) return {};
  const std::string path = fmt::format("/status/volumesInUse/{}", std::distance(in_use.begin(), entry));
  return api_.Patch(PathOfNode(node) + "/status", Json::array({{{"op", "test"}, {"path", path}, {"value", name}},
                                                               {{"op", "remove"}, {"path", path}}}));
}

}  // namespace picket::csi
