// NameCalls: volumes.
#include <utility>

#include "client/blocking/error_map.h"
#include "client/blocking/name_calls.h"
#include "client/core/volumes.h"
#include "common/base/volume_paths.h"

namespace picket::client {
namespace {

Volume PublicVolume(const proto::VolumeInfo& info) {
  Volume volume{.name = info.name(),
                .path = VolumeDataPath(info.name()),
                .shared = info.shared(),
                .owner = info.owner(),
                .size = info.size(),
                .used = info.used(),
                .replication = info.replication(),
                .snapshots = info.snapshots()};
  if (info.state() == proto::VolumeInfo::CLONING) volume.state = VolumeState::kCloning;
  if (info.state() == proto::VolumeInfo::REMOVED) volume.state = VolumeState::kRemoved;
  for (const proto::VolumeInfo::Grant& grant : info.grants()) volume.grants.push_back({grant.id(), grant.host()});
  for (const proto::VolumeInfo::Mount& mount : info.mounts()) {
    volume.mounts.push_back({mount.id(), mount.user(), mount.address(), mount.mount_point(), mount.renewed_ms_ago(),
                             mount.silent(), mount.ending()});
  }
  return volume;
}

Result<Volume> OnlyVolume(const Result<proto::VolumeResponse>& response) {
  if (!response) return std::unexpected(response.error());
  if (!response->volumes().empty()) return PublicVolume(response->volumes(0));
  return PublicFailure(Code::kNotFound, "the volume has been removed since");
}

}  // namespace

Result<proto::VolumeResponse> NameCalls::CallVolume(proto::VolumeRequest::Action action, std::string_view name,
                                                    proto::VolumeRequest request) {
  for (const std::string_view text : {name, std::string_view(request.id()), std::string_view(request.host())}) {
    PICKET_TRY(Published(CheckText("name or ID", text)));
  }
  request.set_action(action);
  request.set_name(std::string(name));
  return Call<proto::VolumeResponse>(kVolumesPath, [&](FileSystem& files) { return volumes::Call(&files, request); });
}

Result<Volume> NameCalls::CreateVolume(std::string_view name, const VolumeOptions& options) {
  proto::VolumeRequest request;
  request.set_size(options.size);
  request.set_shared(options.shared);
  request.set_replication(options.replication);
  return OnlyVolume(CallVolume(proto::VolumeRequest::CREATE, name, std::move(request)));
}

Result<Volume> NameCalls::GetVolume(std::string_view name) {
  return OnlyVolume(CallVolume(proto::VolumeRequest::GET, name));
}

Result<VolumePage> NameCalls::ListVolumes(std::string_view cursor) {
  PICKET_ASSIGN(response, CallVolume(proto::VolumeRequest::LIST, cursor));
  VolumePage page{.next = response.next()};
  for (const proto::VolumeInfo& info : response.volumes()) page.volumes.push_back(PublicVolume(info));
  return page;
}

Result<Volume> NameCalls::ResizeVolume(std::string_view name, uint64_t size) {
  proto::VolumeRequest request;
  request.set_size(size);
  return OnlyVolume(CallVolume(proto::VolumeRequest::RESIZE, name, std::move(request)));
}

Result<std::optional<Volume>> NameCalls::RemoveVolume(std::string_view name) {
  PICKET_TRY(Published(CheckText("name", name)));
  const auto call = [&](FileSystem& files) { return volumes::Remove(&files, std::string(name)); };
  PICKET_ASSIGN(response, Call<proto::VolumeResponse>(kVolumesPath, call));
  if (response.volumes().empty() || response.volumes(0).state() != proto::VolumeInfo::REMOVED) return std::nullopt;
  return PublicVolume(response.volumes(0));
}

Result<Volume> NameCalls::CloneVolume(std::string_view source, std::string_view name,
                                      const VolumeCloneOptions& options) {
  for (const std::string_view text : {source, name, std::string_view(options.snapshot)}) {
    PICKET_TRY(Published(CheckText("name", text)));
  }
  const volumes::CloneSpec spec{std::string(source), options.snapshot, std::string(name), options.size, options.shared};
  const auto call = [&](FileSystem& files) { return volumes::Clone(&files, spec); };
  return OnlyVolume(Call<proto::VolumeResponse>(kVolumesPath, call));
}

Result<Volume> NameCalls::GrantVolume(std::string_view name, std::string_view host, std::string_view id) {
  proto::VolumeRequest request;
  request.set_host(std::string(host));
  request.set_id(std::string(id));
  return OnlyVolume(CallVolume(proto::VolumeRequest::GRANT, name, std::move(request)));
}

Result<> NameCalls::RevokeVolume(std::string_view name, std::string_view id) {
  proto::VolumeRequest request;
  request.set_id(std::string(id));
  return OutcomeOf(CallVolume(proto::VolumeRequest::REVOKE, name, std::move(request)));
}

}  // namespace picket::client
