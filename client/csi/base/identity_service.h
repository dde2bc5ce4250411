// CSI's Identity service.
#pragma once

#include <string>
#include <utility>

#include "client/csi/base/capability.h"
#include "client/csi/csi.grpc.pb.h"

namespace picket::csi {

class IdentityService final : public v1::Identity::Service {
 public:
  explicit IdentityService(std::string driver_name) : driver_name_(std::move(driver_name)) {}

  grpc::Status GetPluginInfo(grpc::ServerContext*, const v1::Empty*, v1::GetPluginInfoResponse* response) override {
    response->set_name(driver_name_);
    response->set_vendor_version(PICKET_VERSION);
    return grpc::Status::OK;
  }

  grpc::Status GetPluginCapabilities(grpc::ServerContext*, const v1::Empty*,
                                     v1::GetPluginCapabilitiesResponse* response) override {
    using Offer = v1::GetPluginCapabilitiesResponse::Capability;
    response->add_capabilities()->mutable_service()->set_type(Offer::Service::CONTROLLER_SERVICE);
    response->add_capabilities()->mutable_volume_expansion()->set_type(Offer::VolumeExpansion::ONLINE);
    return grpc::Status::OK;
  }

  // It does not ask Picket, because restarting the driver would not help against an outage.
  grpc::Status Probe(grpc::ServerContext*, const v1::Empty*, v1::ProbeResponse* response) override {
    response->mutable_ready()->set_value(true);
    return grpc::Status::OK;
  }

 private:
  const std::string driver_name_;
};

}  // namespace picket::csi
