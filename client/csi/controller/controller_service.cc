#include "client/csi/controller/controller_service.h"

#include "client/csi/base/ids.h"
#include "client/csi/controller/grants.h"
#include "client/csi/controller/snapshots.h"
#include "client/csi/controller/volumes.h"

namespace picket::csi {

template <class Translation, class... Messages>
Calls::Work ControllerService::Bind(Translation translation, Messages*... messages) {
  return [=, this]() -> Outcome<> {
    PICKET_ASSIGN(picket, connection_.Get());
    return translation(*picket, *messages...);
  };
}

grpc::Status ControllerService::ControllerGetCapabilities(Context*, const v1::Empty*,
                                                          v1::ControllerGetCapabilitiesResponse* response) {
  using Offers = v1::ControllerGetCapabilitiesResponse;
  for (const auto type : {Offers::CREATE_DELETE_VOLUME, Offers::PUBLISH_UNPUBLISH_VOLUME, Offers::LIST_VOLUMES,
                          Offers::LIST_VOLUMES_PUBLISHED_NODES, Offers::CREATE_DELETE_SNAPSHOT, Offers::LIST_SNAPSHOTS,
                          Offers::CLONE_VOLUME, Offers::EXPAND_VOLUME, Offers::SINGLE_NODE_MULTI_WRITER}) {
    response->add_capabilities()->mutable_rpc()->set_type(type);
  }
  return grpc::Status::OK;
}

grpc::Status ControllerService::CreateVolume(Context*, const v1::CreateVolumeRequest* request,
                                             v1::CreateVolumeResponse* response) {
  return calls_.Change(__func__, OwnName(request->name()), Bind(volumes::Create, request, response));
}

grpc::Status ControllerService::DeleteVolume(Context*, const v1::DeleteVolumeRequest* request, v1::Empty*) {
  return calls_.Change(__func__, request->volume_id(), Bind(volumes::Delete, request));
}

// A shared volume may be on its way to several nodes at once.
grpc::Status ControllerService::ControllerPublishVolume(Context*, const v1::ControllerPublishVolumeRequest* request,
                                                        v1::ControllerPublishVolumeResponse* response) {
  return calls_.Change(__func__, grants::Subject(request->volume_id(), request->node_id()),
                       Bind(grants::Publish, request, response));
}

grpc::Status ControllerService::ControllerUnpublishVolume(Context*, const v1::ControllerUnpublishVolumeRequest* request,
                                                          v1::Empty*) {
  return calls_.Change(__func__, grants::Subject(request->volume_id(), request->node_id()),
                       Bind(grants::Unpublish, request));
}

grpc::Status ControllerService::ControllerExpandVolume(Context*, const v1::ControllerExpandVolumeRequest* request,
                                                       v1::ControllerExpandVolumeResponse* response) {
  return calls_.Change(__func__, request->volume_id(), Bind(volumes::Expand, request, response));
}

grpc::Status ControllerService::ValidateVolumeCapabilities(Context*,
                                                           const v1::ValidateVolumeCapabilitiesRequest* request,
                                                           v1::ValidateVolumeCapabilitiesResponse* response) {
  return Calls::Query(__func__, request->volume_id(), Bind(volumes::Validate, request, response));
}

grpc::Status ControllerService::ListVolumes(Context*, const v1::ListVolumesRequest* request,
                                            v1::ListVolumesResponse* response) {
  return Calls::Query(__func__, "", Bind(volumes::List, request, response));
}

grpc::Status ControllerService::CreateSnapshot(Context*, const v1::CreateSnapshotRequest* request,
                                               v1::CreateSnapshotResponse* response) {
  return calls_.Change(__func__, "@" + OwnName(request->name()),
                       Bind(snapshots::Create, request, response, &snapshot_sizes_));
}

grpc::Status ControllerService::DeleteSnapshot(Context*, const v1::DeleteSnapshotRequest* request, v1::Empty*) {
  return calls_.Change(__func__, request->snapshot_id(), Bind(snapshots::Delete, request));
}

grpc::Status ControllerService::ListSnapshots(Context*, const v1::ListSnapshotsRequest* request,
                                              v1::ListSnapshotsResponse* response) {
  return Calls::Query(__func__, request->snapshot_id(), Bind(snapshots::List, request, response));
}

}  // namespace picket::csi
