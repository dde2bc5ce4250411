// What a request's VolumeCapability asks for. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/csi/base/calls.h"
#include "client/csi/csi.pb.h"

namespace picket::csi {

namespace v1 = ::csi::v1;

struct Capability {
  // The same for two capabilities that differ only in their group, which is each pod's own.
  std::string key;
  bool several_nodes = false;  // it needs a shared volume
  bool one_pod = false;
  bool read_only = false;
  std::vector<std::string> mount_options;  // for picket-mount, which judges them
  std::optional<uint32_t> group;           // the pod's fsGroup
};

// INVALID_ARGUMENT for one that is missing or malformed. `unsupported` is the code for one that Picket does not have,
// which the specification gives for each call.
Outcome<Capability> ParseCapability(const v1::VolumeCapability& given,
                                    grpc::StatusCode unsupported = grpc::INVALID_ARGUMENT);

}  // namespace picket::csi
