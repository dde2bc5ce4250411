// CSI's Controller service. It keeps no state: each call reads what Picket has, and does what is missing.
#pragma once

#include <mutex>

#include "client/csi/base/capability.h"
#include "client/csi/base/connection.h"
#include "client/csi/csi.grpc.pb.h"

namespace picket::csi {

class ControllerService final : public v1::Controller::Service {
 public:
  using Context = grpc::ServerContext;

  explicit ControllerService(Connection& connection) : connection_(connection) {}

  grpc::Status ControllerGetCapabilities(Context*, const v1::Empty*,
                                         v1::ControllerGetCapabilitiesResponse* response) override;
  grpc::Status CreateVolume(Context*, const v1::CreateVolumeRequest* request,
                            v1::CreateVolumeResponse* response) override;
  grpc::Status DeleteVolume(Context*, const v1::DeleteVolumeRequest* request, v1::Empty*) override;
  grpc::Status ControllerPublishVolume(Context*, const v1::ControllerPublishVolumeRequest* request,
                                       v1::ControllerPublishVolumeResponse* response) override;
  grpc::Status ControllerUnpublishVolume(Context*, const v1::ControllerUnpublishVolumeRequest* request,
                                         v1::Empty*) override;
  grpc::Status ControllerExpandVolume(Context*, const v1::ControllerExpandVolumeRequest* request,
                                      v1::ControllerExpandVolumeResponse* response) override;
  grpc::Status ValidateVolumeCapabilities(Context*, const v1::ValidateVolumeCapabilitiesRequest* request,
                                          v1::ValidateVolumeCapabilitiesResponse* response) override;
  grpc::Status ListVolumes(Context*, const v1::ListVolumesRequest* request, v1::ListVolumesResponse* response) override;
  grpc::Status CreateSnapshot(Context*, const v1::CreateSnapshotRequest* request,
                              v1::CreateSnapshotResponse* response) override;
  grpc::Status DeleteSnapshot(Context*, const v1::DeleteSnapshotRequest* request, v1::Empty*) override;
  grpc::Status ListSnapshots(Context*, const v1::ListSnapshotsRequest* request,
                             v1::ListSnapshotsResponse* response) override;

 private:
  // Binds the translation of a call to its messages and to the client.
  template <class Translation, class... Messages>
  Calls::Work Bind(Translation translation, Messages*... messages);

  Connection& connection_;
  Calls calls_;
  std::mutex snapshot_sizes_;
};

}  // namespace picket::csi
