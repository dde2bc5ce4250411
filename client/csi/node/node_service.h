// CSI's Node service. It never takes a grant, and keeps no state besides the mount table.
#pragma once

#include <string>

#include "client/csi/base/capability.h"
#include "client/csi/base/ids.h"
#include "client/csi/csi.grpc.pb.h"
#include "client/csi/node/staging.h"

namespace picket::csi {

class NodeService final : public v1::Node::Service {
 public:
  using Context = grpc::ServerContext;

  NodeService(NodeId id, Staging& staging, MountProbe& probe) : id_(std::move(id)), staging_(staging), probe_(probe) {}

  grpc::Status NodeGetCapabilities(Context*, const v1::Empty*, v1::NodeGetCapabilitiesResponse* response) override;
  grpc::Status NodeGetInfo(Context*, const v1::Empty*, v1::NodeGetInfoResponse* response) override;
  grpc::Status NodeStageVolume(Context* call, const v1::NodeStageVolumeRequest* request, v1::Empty*) override;
  grpc::Status NodeUnstageVolume(Context* call, const v1::NodeUnstageVolumeRequest* request, v1::Empty*) override;
  grpc::Status NodePublishVolume(Context* call, const v1::NodePublishVolumeRequest* request, v1::Empty*) override;
  grpc::Status NodeUnpublishVolume(Context*, const v1::NodeUnpublishVolumeRequest* request, v1::Empty*) override;
  grpc::Status NodeGetVolumeStats(Context*, const v1::NodeGetVolumeStatsRequest* request,
                                  v1::NodeGetVolumeStatsResponse* response) override;
  grpc::Status NodeGetVolumeHealth(Context*, const v1::NodeGetVolumeHealthRequest* request,
                                   v1::NodeGetVolumeHealthResponse* response) override;

 private:
  Outcome<> Publish(const Context& call, const v1::NodePublishVolumeRequest& request);
  Outcome<> CheckPublished(const Context& call, const MountInfo& target, const Staging::Order& order, bool read_only);
  Outcome<> Measure(const v1::NodeGetVolumeStatsRequest& request, v1::NodeGetVolumeStatsResponse& response);
  Outcome<> Examine(const v1::NodeGetVolumeHealthRequest& request, v1::VolumeHealth& response);

  const NodeId id_;
  Staging& staging_;
  MountProbe& probe_;
  Calls calls_;
};

}  // namespace picket::csi
