#include "client/csi/controller/volumes.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/csi/base/ids.h"
#include "client/csi/base/mount_program.h"
#include "client/csi/base/parameters.h"
#include "client/csi/controller/attributes.h"
#include "client/csi/controller/lookups.h"
#include "client/csi/controller/snapshots.h"
#include "common/base/clone_source.h"
#include "common/base/printable.h"

namespace picket::csi::volumes {
namespace {

using client::VolumeState;

constexpr int64_t kMinVolumeBytes = 1 << 20;
constexpr int64_t kMaxVolumeBytes = int64_t{1} << 60;
constexpr uint64_t kDefaultVolumeBytes = 1 << 30;
constexpr std::string_view kParametersAttribute = "user.csi.parameters";
constexpr const char* kNoMutableParameters = "the driver takes no parameters from a VolumeAttributesClass";

struct SizeRange {
  uint64_t Choose(uint64_t otherwise) const { return required ? least : std::clamp(otherwise, least, most); }
  bool Contains(uint64_t size) const { return size >= least && size <= most; }

  uint64_t least = 0;
  uint64_t most = 0;
  bool required = false;
};

Outcome<SizeRange> ParseRange(const v1::CapacityRange& range) {
  if (range.required_bytes() < 0 || range.limit_bytes() < 0) {
    return Refuse(grpc::INVALID_ARGUMENT, "the capacity is negative");
  }
  const int64_t least = std::max(range.required_bytes(), kMinVolumeBytes);
  const int64_t most = range.limit_bytes() == 0 ? kMaxVolumeBytes : std::min(range.limit_bytes(), kMaxVolumeBytes);
  if (least <= most) {
    return SizeRange{static_cast<uint64_t>(least), static_cast<uint64_t>(most), range.required_bytes() != 0};
  }
  return Refuse(grpc::OUT_OF_RANGE, "a volume has from 1 MiB to 1 EiB, and no such size is within the request's range");
}

struct Order {
  std::string name;
  SizeRange range;
  bool shared = false;
  Parameters parameters;
  std::optional<SnapshotId> source;  // without a name, the volume's present state
};

Outcome<Order> ParseOrder(const v1::CreateVolumeRequest& request) {
  PICKET_TRY(Require(!request.name().empty(), "a name"));
  PICKET_TRY(Require(!request.volume_capabilities().empty(), "a volume capability"));
  if (!request.mutable_parameters().empty()) return Refuse(grpc::INVALID_ARGUMENT, kNoMutableParameters);
  PICKET_ASSIGN(range, ParseRange(request.capacity_range()));
  PICKET_ASSIGN(parameters, ParseParameters({request.parameters().begin(), request.parameters().end()}));
  Order order{.name = OwnName(request.name()), .range = range, .parameters = parameters};
  for (const v1::VolumeCapability& given : request.volume_capabilities()) {
    PICKET_ASSIGN(capability, ParseCapability(given));
    PICKET_TRY(CheckMountOptions(capability.mount_options));
    order.shared = order.shared || capability.several_nodes;
  }
  if (!request.has_volume_content_source()) return order;
  const v1::VolumeContentSource& source = request.volume_content_source();
  PICKET_TRY(Require(!source.volume().volume_id().empty() || !source.snapshot().snapshot_id().empty(),
                     "the ID of the source"));
  if (source.has_volume()) {
    order.source = SnapshotId{source.volume().volume_id(), ""};
    return order;
  }
  order.source = SnapshotId::Parse(source.snapshot().snapshot_id());
  if (order.source) return order;
  return Refuse(grpc::NOT_FOUND, fmt::format("Picket has no snapshot {}; its ID would be VOLUME@NAME",
                                             Abbreviated(source.snapshot().snapshot_id())));
}

bool IsOwnVolume(const client::Client& picket, const client::Volume& volume) {
  return IsOwnName(volume.name) && volume.owner == picket.user();
}

std::string TextOf(const Parameters& parameters) {
  return fmt::format("replication={} failoverAfter={}", parameters.replication, parameters.failover_after);
}

// Whether an earlier call with this order may have made it. A clone has the replication factor of its source.
Outcome<> CheckIsAsOrdered(client::Client& picket, const client::Volume& volume, const Order& order) {
  const auto differs = [&volume](std::string_view how) {
    return Refuse(grpc::ALREADY_EXISTS, fmt::format("the volume {} exists, and {}", volume.name, how));
  };
  if (!IsOwnVolume(picket, volume)) return differs("belongs to the user " + volume.owner);
  if (volume.state == VolumeState::kRemoved) return differs("stays for its snapshots after its deletion");
  if (volume.state == VolumeState::kCloning && !order.source) return differs("is an incomplete clone");
  if (!order.range.Contains(volume.size)) return differs(fmt::format("has {} bytes", volume.size));
  if (volume.shared != order.shared) return differs("has another access mode");
  if (!order.source && volume.replication != order.parameters.replication) return differs("has another replication");
  PICKET_ASSIGN(source, ReadAttribute(picket, volume.name, kCloneSourceAttribute));
  // The master itself compares the source of an incomplete clone.
  if (!source && order.source && volume.state == VolumeState::kReady) return differs("is no clone");
  // They are missing until a call has succeeded.
  PICKET_ASSIGN(parameters, ReadAttribute(picket, volume.name, kParametersAttribute));
  // A claim without a source may take over a clone that was made by hand, as it may any other volume.
  const bool same_source =
      order.source ? source == CloneSourceText(order.source->volume, order.source->name) : !parameters;
  if (source && !same_source) return differs("is a clone of " + Abbreviated(*source));
  if (parameters && *parameters != TextOf(order.parameters)) {
    return differs("was created with other parameters: " + Abbreviated(*parameters));
  }
  return {};
}

std::unexpected<Refusal> TooSmall(const SnapshotId& from, uint64_t needed, uint64_t size) {
  return Refuse(grpc::OUT_OF_RANGE, fmt::format("{} needs a volume of at least {} bytes, and not {}; ask for more",
                                                CloneSourceText(from.volume, from.name), needed, size));
}

Outcome<uint64_t> ChooseSizeOfClone(client::Client& picket, const Order& order, const client::Volume& source) {
  const Outcome<uint64_t> needed = order.source->name.empty() ? source.size : snapshots::SizeOf(picket, *order.source);
  PICKET_TRY(needed);
  const uint64_t size = order.range.Choose(*needed != 0 ? *needed : source.size);
  if (size < *needed) return TooSmall(*order.source, *needed, size);
  return size;
}

Outcome<client::Volume> CloneAsOrdered(client::Client& picket, const Order& order,
                                       const std::optional<client::Volume>& begun) {
  const SnapshotId& from = *order.source;
  if (begun && begun->state == VolumeState::kReady) {
    // The repetition fails, but deletes the temporary snapshot that a killed call may have left.
    if (from.name.empty()) std::ignore = picket.CloneVolume(from.volume, order.name);
    return *begun;
  }
  PICKET_ASSIGN(source, FindVolume(picket, from.volume));
  if (!source || (from.name.empty() && source->state != VolumeState::kReady)) {
    return Refuse(grpc::NOT_FOUND, fmt::format("Picket has no volume {} to clone", Abbreviated(from.volume)));
  }
  // Whoever has begun it was killed, or is no longer the leader. Otherwise this would wait until its lease has ended.
  if (begun) {
    for (const client::VolumeMount& filler : begun->mounts) PICKET_TRY(picket.RevokeVolume(order.name, filler.id));
  }
  const Outcome<uint64_t> size = begun ? begun->size : ChooseSizeOfClone(picket, order, *source);
  PICKET_TRY(size);
  auto clone = picket.CloneVolume(from.volume, order.name, {from.name, *size, order.shared});
  if (clone) return std::move(*clone);
  // A snapshot of unknown size has not fitted, or else a quota above the volumes is used up.
  if (clone.error().kind == client::ErrorKind::kNoSpace && !from.name.empty()) {
    const auto content = picket.Summarize(fmt::format("{}/.snapshot/{}", source->path, from.name));
    if (content && content->stored_bytes > *size) return TooSmall(from, content->stored_bytes, *size);
  }
  return Refuse(clone.error());
}

Outcome<client::Volume> MakeAsOrdered(client::Client& picket, const Order& order) {
  PICKET_ASSIGN(found, FindVolume(picket, order.name));
  if (found) PICKET_TRY(CheckIsAsOrdered(picket, *found, order));
  if (order.source) {
    auto clone = CloneAsOrdered(picket, order, found);
    if (clone || !found || clone.error().code != grpc::NOT_FOUND) return clone;
    // Without its source it can never be completed, and after this error nobody would delete it.
    PICKET_ASSIGN(left, FindVolume(picket, order.name));
    if (left && left->state == VolumeState::kCloning) PICKET_TRY(picket.RemoveVolume(order.name));
    return clone;
  }
  if (found) return *found;
  return picket.CreateVolume(order.name,
                             {order.range.Choose(kDefaultVolumeBytes), order.shared, order.parameters.replication});
}

// FAILED_PRECONDITION if the volume does not have that capability.
Outcome<> CheckOffers(const client::Volume& volume, const v1::VolumeCapability& given) {
  PICKET_ASSIGN(capability, ParseCapability(given, grpc::FAILED_PRECONDITION));
  Outcome<> offers = CheckFits(volume, capability);
  if (offers) offers = CheckMountOptions(capability.mount_options);
  if (!offers && offers.error().code == grpc::INVALID_ARGUMENT) offers.error().code = grpc::FAILED_PRECONDITION;
  return offers;
}

void DescribeVolume(const client::Volume& volume, v1::Volume* shown) {
  shown->set_volume_id(volume.name);
  shown->set_capacity_bytes(static_cast<int64_t>(volume.size));
}

}  // namespace

Outcome<> Create(client::Client& picket, const v1::CreateVolumeRequest& request, v1::CreateVolumeResponse& response) {
  PICKET_ASSIGN(order, ParseOrder(request));
  PICKET_ASSIGN(volume, MakeAsOrdered(picket, order));
  PICKET_TRY(WriteAttribute(picket, volume.name, kParametersAttribute, TextOf(order.parameters)));
  v1::Volume& shown = *response.mutable_volume();
  DescribeVolume(volume, &shown);
  if (order.source) *shown.mutable_content_source() = request.volume_content_source();
  if (const std::string& after = order.parameters.failover_after; !after.empty()) {
    (*shown.mutable_volume_context())[kFailoverAfterKey] = after;
  }
  return {};
}

Outcome<> Delete(client::Client& picket, const v1::DeleteVolumeRequest& request) {
  PICKET_ASSIGN(found, FindVolume(picket, request.volume_id()));
  if (!found || found->state == VolumeState::kRemoved) return {};
  if (!IsOwnVolume(picket, *found)) {
    return Refuse(grpc::FAILED_PRECONDITION,
                  fmt::format("this driver has not created the volume {0}; give its PersistentVolume the reclaim "
                              "policy Retain, or delete it with: picket volume rm {0}",
                              request.volume_id()));
  }
  const auto removed = picket.RemoveVolume(request.volume_id());
  if (!removed && removed.error().kind != client::ErrorKind::kNotFound) return Refuse(removed.error());
  return {};
}

Outcome<> Expand(client::Client& picket, const v1::ControllerExpandVolumeRequest& request,
                 v1::ControllerExpandVolumeResponse& response) {
  const v1::CapacityRange& asked = request.capacity_range();
  PICKET_TRY(Require(asked.required_bytes() != 0 || asked.limit_bytes() != 0, "a capacity"));
  PICKET_ASSIGN(range, ParseRange(asked));
  PICKET_ASSIGN(volume, GetReadyVolume(picket, request.volume_id()));
  if (request.has_volume_capability()) {
    PICKET_ASSIGN(capability, ParseCapability(request.volume_capability()));
    PICKET_TRY(CheckFits(volume, capability));
  }
  if (volume.size > range.most) {
    return Refuse(grpc::OUT_OF_RANGE, fmt::format("the volume {} has {} bytes already", volume.name, volume.size));
  }
  if (volume.size < range.least) PICKET_TRY(picket.ResizeVolume(volume.name, range.least));
  response.set_capacity_bytes(static_cast<int64_t>(std::max(volume.size, range.least)));
  return {};
}

Outcome<> Validate(client::Client& picket, const v1::ValidateVolumeCapabilitiesRequest& request,
                   v1::ValidateVolumeCapabilitiesResponse& response) {
  PICKET_TRY(Require(!request.volume_capabilities().empty(), "a volume capability"));
  PICKET_ASSIGN(volume, GetReadyVolume(picket, request.volume_id()));
  PICKET_ASSIGN(parameters, ParseParameters({request.parameters().begin(), request.parameters().end()}));
  const auto deny = [&response](const std::string& why) {
    response.set_message(WithValidUtf8(why));
    return Outcome<>();
  };
  for (const v1::VolumeCapability& given : request.volume_capabilities()) {
    const Outcome<> offers = CheckOffers(volume, given);
    if (!offers && offers.error().code == grpc::FAILED_PRECONDITION) return deny(offers.error().message);
    PICKET_TRY(offers);
  }
  if (!request.mutable_parameters().empty()) return deny(kNoMutableParameters);
  if (parameters.replication != 0 && parameters.replication != volume.replication) {
    return deny(fmt::format("the volume {} has another replication", volume.name));
  }
  auto& confirmed = *response.mutable_confirmed();
  *confirmed.mutable_volume_capabilities() = request.volume_capabilities();
  *confirmed.mutable_volume_context() = request.volume_context();
  *confirmed.mutable_parameters() = request.parameters();
  return {};
}

Outcome<> List(client::Client& picket, const v1::ListVolumesRequest& request, v1::ListVolumesResponse& response) {
  PICKET_ASSIGN(page, Page::Parse(request.max_entries(), request.starting_token()));
  for (std::string cursor = page.after;;) {
    PICKET_ASSIGN(listed, picket.ListVolumes(cursor));
    for (const client::Volume& volume : listed.volumes) {
      if (volume.state != VolumeState::kReady) continue;
      if (page.IsFull(response.entries_size())) {
        response.set_next_token(Page::TokenAfter(response.entries().rbegin()->volume().volume_id()));
        return {};
      }
      auto& entry = *response.add_entries();
      DescribeVolume(volume, entry.mutable_volume());
      auto& status = *entry.mutable_status();
      for (const client::VolumeGrant& grant : volume.grants) {
        const NodeId node{NodeOfGrant(grant.id), grant.host};
        if (!node.name.empty()) status.add_published_node_ids(node.ToString());
      }
    }
    cursor = listed.next;
    if (cursor.empty()) return {};
  }
}

}  // namespace picket::csi::volumes
