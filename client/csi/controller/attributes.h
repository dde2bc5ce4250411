// What Picket's record of a volume lacks is in extended attributes of /volumes/NAME. No pod sees them, no clone copies
// them, and they go with the volume.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/csi/base/calls.h"
#include "picket/client.h"

namespace picket::csi {

Outcome<std::optional<std::string>> ReadAttribute(client::Client& picket, const std::string& volume,
                                                  std::string_view name);
// For the last step of a call. Every failure is UNAVAILABLE, because Kubernetes takes most other codes to mean that the
// call has created nothing.
Outcome<> WriteAttribute(client::Client& picket, const std::string& volume, std::string_view name, std::string value);

}  // namespace picket::csi
