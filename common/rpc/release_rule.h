// Which releases work together (I1470). Pure.
//
// A cluster is upgraded in this order: chunkservers, masters, gateways, clients. Each part works with those before it
// if they have its release or the next one, and with its own kind if they differ by one release. So a caller may rely
// on all that its own release can do, and a server must still serve the requests of the previous release.
//
// There are two exceptions. HELLO works between any releases, because it tells the version. And the commands that
// carry out an upgrade (MethodRule::kForUpgrade) may be one release ahead of the master, because the package of a
// chunkserver brings a new `picket` with it.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/error.h"
#include "common/rpc/methods.h"

namespace picket {

// kUnsupported with the detail kWrongRelease, both numbers, and the part to upgrade.
Status CheckRelease(proto::Method method, uint32_t of_caller, ServerKind server, uint32_t of_server);

// The refusal of a request in a form that release 0.6.0 no longer sends. `what` completes "this request ...".
Error OutdatedRequest(std::string_view what);

}  // namespace picket
