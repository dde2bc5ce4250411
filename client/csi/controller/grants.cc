#include "client/csi/controller/grants.h"

#include <fmt/format.h>

#include <random>
#include <set>

#include "client/csi/base/ids.h"
#include "client/csi/base/parameters.h"
#include "client/csi/controller/lookups.h"
#include "common/base/printable.h"

namespace picket::csi::grants {
namespace {

// Without a node, those of all nodes. The mounts count too: an interrupted call may have ended a grant without waiting
// for the recovery of its files.
Outcome<> RevokeGrantsOf(client::Client& picket, const client::Volume& volume, const std::string& node) {
  std::set<std::string> ids;
  for (const client::VolumeGrant& grant : volume.grants) ids.insert(grant.id);
  for (const client::VolumeMount& mount : volume.mounts) ids.insert(mount.id);
  for (const std::string& id : ids) {
    const std::string holder = NodeOfGrant(id);
    if (!holder.empty() && (node.empty() || holder == node)) PICKET_TRY(picket.RevokeVolume(volume.name, id));
  }
  return {};
}

// The master would refuse too, but cannot name the node.
Outcome<> CheckNoOtherNode(const client::Volume& volume, const std::string& node) {
  for (const client::VolumeGrant& grant : volume.grants) {
    const NodeId holder{NodeOfGrant(grant.id), grant.host};
    if (volume.shared || holder.name.empty() || holder.name == node) continue;
    return Refuse(grpc::FAILED_PRECONDITION, fmt::format("the volume {} is granted to the node {}; stop its pods there",
                                                         volume.name, holder.ToString()));
  }
  return {};
}

std::string NodeNameIn(const std::string& node_id) { return node_id.substr(0, node_id.find('/')); }

}  // namespace

std::string Subject(const std::string& volume_id, const std::string& node_id) {
  return fmt::format("{} on {}", volume_id, node_id.empty() ? "all nodes" : NodeNameIn(node_id));
}

Outcome<> Publish(client::Client& picket, const v1::ControllerPublishVolumeRequest& request,
                  v1::ControllerPublishVolumeResponse& response) {
  PICKET_TRY(Require(!request.node_id().empty(), "the ID of a node"));
  PICKET_ASSIGN(capability, ParseCapability(request.volume_capability()));
  const bool read_only = request.readonly() || capability.read_only;
  // A PersistentVolume that was written by hand is first seen here.
  if (const auto after = request.volume_context().find(kFailoverAfterKey); after != request.volume_context().end()) {
    PICKET_TRY(ParseFailoverAfter(after->second));
  }
  PICKET_ASSIGN(volume, GetReadyVolume(picket, request.volume_id()));
  const auto node = NodeId::Parse(request.node_id());
  if (!node) {
    return Refuse(grpc::NOT_FOUND, fmt::format("no node of this driver has the ID {}", Abbreviated(request.node_id())));
  }
  std::string& id = (*response.mutable_publish_context())[kGrantKey];
  const Outcome<> fits = CheckFits(volume, capability);
  for (const client::VolumeGrant& grant : volume.grants) {
    if (NodeOfGrant(grant.id) != node->name || grant.host != node->host) continue;
    id = grant.id;
    if (fits && IsReadOnlyGrant(id) == read_only) return {};
    return Refuse(grpc::ALREADY_EXISTS,
                  fmt::format("the volume {} is attached to the node {} with another access mode; detach it first",
                              volume.name, node->name));
  }
  PICKET_TRY(fits);
  PICKET_TRY(CheckNoOtherNode(volume, node->name));
  PICKET_TRY(RevokeGrantsOf(picket, volume, node->name));  // to a key that the node had before
  std::random_device random;
  id = GrantId(node->name, std::uniform_int_distribution<uint64_t>()(random), read_only);
  PICKET_TRY(picket.GrantVolume(volume.name, node->host, id));
  return {};
}

Outcome<> Unpublish(client::Client& picket, const v1::ControllerUnpublishVolumeRequest& request) {
  PICKET_ASSIGN(volume, FindVolume(picket, request.volume_id()));
  const auto node = NodeId::Parse(request.node_id());
  if (!volume || (!node && !request.node_id().empty())) return {};
  return RevokeGrantsOf(picket, *volume, node ? node->name : "");
}

}  // namespace picket::csi::grants
