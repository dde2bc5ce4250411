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
  bool several_nodes = false;  // it needs a shared volume
  bool one_pod = false;
  bool read_only = false;
  std::vector<std::string> mount_options;  // for picket-mount, which judges them
  std::optional<uint32_t> group;           // the pod's fsGroup
};

// INVALID_ARGUMENT for one that is missing, or that Picket does not have.
Outcome<Capability> ParseCapability(const v1::VolumeCapability& given);

}  // namespace picket::csi
