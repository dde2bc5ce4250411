#include "client/csi/node/node_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <concepts>
#include <filesystem>
#include <ranges>

#include "client/csi/node/mounter_service.h"
#include "client/csi/node/targets.h"
#include "common/base/printable.h"
#include "common/env/posix/fd.h"

namespace picket::csi {
namespace {

constexpr Nanos kStatisticsTimeout = 5s;

// As the mount table has it. The last name is not looked at, because it may be a dead mount.
Outcome<std::string> ResolvePath(const std::string& given, std::string_view field) {
  PICKET_TRY(Require(!given.empty(), field));
  std::filesystem::path path = std::filesystem::path(given).lexically_normal();
  if (!path.has_filename()) path = path.parent_path();
  if (!path.is_absolute() || !path.has_filename() || given.contains('\0')) {
    return Refuse(grpc::INVALID_ARGUMENT, fmt::format("{} cannot be {}", Abbreviated(given), field));
  }
  std::error_code error;
  const std::filesystem::path parent = std::filesystem::weakly_canonical(path.parent_path(), error);
  if (error) return Refuse(posix::ErrnoError(error.value(), "resolve", Abbreviated(given)));
  return (parent / path.filename()).string();
}

template <class Request>
Outcome<Staging::Order> ParseStagingOrder(const Request& request) {
  PICKET_TRY(Require(!request.volume_id().empty(), "the ID of a volume"));
  PICKET_ASSIGN(capability, ParseCapability(request.volume_capability(), grpc::FAILED_PRECONDITION));
  if (std::same_as<Request, v1::NodePublishVolumeRequest> && request.staging_target_path().empty()) {
    return Refuse(grpc::FAILED_PRECONDITION, "the request lacks a staging path; call NodeStageVolume first");
  }
  PICKET_ASSIGN(directory, ResolvePath(request.staging_target_path(), "a staging path"));
  if (!IsVolumeId(request.volume_id())) {
    return Refuse(grpc::NOT_FOUND, "Picket has no volume " + Abbreviated(request.volume_id()));
  }
  const auto grant = request.publish_context().find(kGrantKey);
  if (grant == request.publish_context().end() || grant->second.empty() || grant->second.contains(',')) {
    return Refuse(grpc::FAILED_PRECONDITION,
                  "the controller has not granted the volume to this node; its CSIDriver needs attachRequired: true");
  }
  return Staging::Order{directory, request.volume_id(), grant->second, capability};
}

// The newest at a target or staging path. Without a path, the newest anywhere.
Outcome<MountInfo> FindMount(const std::string& volume, const std::string& given) {
  PICKET_TRY(Require(!volume.empty(), "the ID of a volume"));
  const std::string path = ResolvePath(given, "a path").value_or("");
  PICKET_ASSIGN(mounts, ReadMountTable());
  for (const MountInfo& mount : std::views::reverse(mounts)) {
    if (mount.volume != volume) continue;
    if (given.empty() || mount.path == path || std::filesystem::path(mount.path).parent_path() == path) return mount;
  }
  return Refuse(grpc::NOT_FOUND, fmt::format("the volume {} is not mounted {}", Abbreviated(volume),
                                             given.empty() ? "on this node" : "at " + Abbreviated(given)));
}

void AddUsage(v1::NodeGetVolumeStatsResponse::Usage::Unit unit, uint64_t total, uint64_t available,
              v1::NodeGetVolumeStatsResponse& response) {
  auto& usage = *response.add_usage();
  usage.set_unit(unit);
  usage.set_total(static_cast<int64_t>(total));
  usage.set_available(static_cast<int64_t>(available));
  usage.set_used(static_cast<int64_t>(total - std::min(total, available)));
}

}  // namespace

grpc::Status NodeService::NodeGetCapabilities(Context*, const v1::Empty*, v1::NodeGetCapabilitiesResponse* response) {
  using Offers = v1::NodeGetCapabilitiesResponse;
  for (const auto type : {Offers::STAGE_UNSTAGE_VOLUME, Offers::GET_VOLUME_STATS, Offers::GET_VOLUME_HEALTH,
                          Offers::SINGLE_NODE_MULTI_WRITER, Offers::VOLUME_MOUNT_GROUP}) {
    response->add_capabilities()->mutable_rpc()->set_type(type);
  }
  return grpc::Status::OK;
}

grpc::Status NodeService::NodeGetInfo(Context*, const v1::Empty*, v1::NodeGetInfoResponse* response) {
  response->set_node_id(id_.ToString());
  response->set_max_volumes_per_node(MounterService::kMaxMounts);
  return grpc::Status::OK;
}

grpc::Status NodeService::NodeStageVolume(Context* call, const v1::NodeStageVolumeRequest* request, v1::Empty*) {
  return calls_.Change(__func__, request->volume_id(), [&]() -> Outcome<> {
    PICKET_ASSIGN(order, ParseStagingOrder(*request));
    PICKET_ASSIGN(staged, staging_.Ensure(*call, order));
    return staging_.CheckCapability(*call, staged, order, grpc::ALREADY_EXISTS);
  });
}

grpc::Status NodeService::NodeUnstageVolume(Context* call, const v1::NodeUnstageVolumeRequest* request, v1::Empty*) {
  return calls_.Change(__func__, request->volume_id(), [&]() -> Outcome<> {
    PICKET_TRY(Require(!request->volume_id().empty(), "the ID of a volume"));
    PICKET_ASSIGN(directory, ResolvePath(request->staging_target_path(), "a staging path"));
    return staging_.Clear(*call, directory, request->volume_id());
  });
}

grpc::Status NodeService::NodePublishVolume(Context* call, const v1::NodePublishVolumeRequest* request, v1::Empty*) {
  return calls_.Change(__func__, request->volume_id(), [&] { return Publish(*call, *request); });
}

// It does not wait for the volume's other calls, which may be waiting for the cluster.
grpc::Status NodeService::NodeUnpublishVolume(Context*, const v1::NodeUnpublishVolumeRequest* request, v1::Empty*) {
  return calls_.Change(__func__, request->target_path(), [&]() -> Outcome<> {
    PICKET_TRY(Require(!request->volume_id().empty(), "the ID of a volume"));
    PICKET_ASSIGN(target, ResolvePath(request->target_path(), "a target path"));
    return targets::Remove(target, request->volume_id());
  });
}

grpc::Status NodeService::NodeGetVolumeStats(Context*, const v1::NodeGetVolumeStatsRequest* request,
                                             v1::NodeGetVolumeStatsResponse* response) {
  return Calls::Query(__func__, request->volume_id(), [&] { return Measure(*request, *response); });
}

grpc::Status NodeService::NodeGetVolumeHealth(Context*, const v1::NodeGetVolumeHealthRequest* request,
                                              v1::NodeGetVolumeHealthResponse* response) {
  return Calls::Query(__func__, request->volume_id(),
                      [&] { return Examine(*request, *response->mutable_volume_health()); });
}

Outcome<> NodeService::Publish(const Context& call, const v1::NodePublishVolumeRequest& request) {
  PICKET_ASSIGN(target, ResolvePath(request.target_path(), "a target path"));
  PICKET_ASSIGN(order, ParseStagingOrder(request));
  const Capability& capability = order.capability;
  const bool read_only = request.readonly() || capability.read_only || IsReadOnlyGrant(order.grant);
  const Calls::Claim claim(calls_, request.target_path());
  PICKET_TRY(claim.outcome());
  PICKET_ASSIGN(present, MountAt(target));
  if (present) return CheckPublished(call, *present, order, read_only);
  // The kubelet skips NodeStageVolume for a pod that returns to a node which was cut off.
  PICKET_ASSIGN(staged, staging_.Ensure(call, order));
  PICKET_TRY(staging_.CheckCapability(call, staged, order, grpc::FAILED_PRECONDITION));
  if (capability.one_pod) PICKET_TRY(targets::CheckUnused(staged));
  if (capability.group && !read_only) PICKET_TRY(targets::GiveToGroup(staged.path, *capability.group));
  return targets::Bind(staged, target, read_only);
}

// A running container would keep the old mount, and one that restarts would not learn of lost writes.
Outcome<> NodeService::CheckPublished(const Context& call, const MountInfo& target, const Staging::Order& order,
                                      bool read_only) {
  if (target.volume != order.volume || target.read_only != read_only) {
    return Refuse(grpc::ALREADY_EXISTS, target.path + " holds another mount");
  }
  PICKET_ASSIGN(staged, MountAt(order.directory + "/" + DirectoryOfGrant(order.grant)));
  const MountHealth health = probe_.Ask(target, MountProbe::Depth::kProcess, kStatisticsTimeout);
  if (staged && staged->device == target.device && !health.dead()) {
    return staging_.CheckCapability(call, *staged, order, grpc::ALREADY_EXISTS);
  }
  return Refuse(grpc::FAILED_PRECONDITION,
                fmt::format("this pod's mount of {} {}; delete the pod, and its successor gets a new mount",
                            order.volume, health.dead() ? health.Describe() : "is of another grant"));
}

Outcome<> NodeService::Measure(const v1::NodeGetVolumeStatsRequest& request, v1::NodeGetVolumeStatsResponse& response) {
  PICKET_TRY(Require(!request.volume_path().empty(), "a path"));
  PICKET_ASSIGN(mount, FindMount(request.volume_id(), request.volume_path()));
  const MountHealth health = probe_.Ask(mount, MountProbe::Depth::kMaster, kStatisticsTimeout);
  if (health.error != 0) {
    return Refuse(health.dead() ? grpc::FAILED_PRECONDITION : grpc::UNAVAILABLE,
                  fmt::format("the mount of {} {}", mount.volume, health.Describe()));
  }
  using Usage = v1::NodeGetVolumeStatsResponse::Usage;
  const struct statfs& space = health.space;
  AddUsage(Usage::BYTES, space.f_blocks * space.f_frsize, space.f_bavail * space.f_frsize, response);
  AddUsage(Usage::INODES, space.f_files, space.f_ffree, response);
  return {};
}

Outcome<> NodeService::Examine(const v1::NodeGetVolumeHealthRequest& request, v1::VolumeHealth& response) {
  // A pod may still have a dead mount that the staging directory has replaced, or may not have got one yet.
  auto mount = FindMount(request.volume_id(), request.volume_publish_path());
  if (request.volume_publish_path().empty() || !mount) {
    mount = FindMount(request.volume_id(), request.staging_target_path());
  }
  PICKET_TRY(mount);
  response.set_volume_id(mount->volume);
  const MountHealth health = probe_.Ask(*mount, MountProbe::Depth::kMaster, kStatisticsTimeout);
  if (health.error == 0) return {};
  v1::VolumeHealth::Entry& entry = *response.add_health_statuses();
  entry.set_status(v1::VolumeHealth::INACCESSIBLE);
  entry.set_reason(health.dead() ? "MountDied" : "MountStalled");
  entry.set_message("the mount " + health.Describe());
  return {};
}

}  // namespace picket::csi
