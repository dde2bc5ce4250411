// A user who asks for as much as one client can, beside the workloads.
#pragma once

#include <string>

#include "picket/client.h"
#include "tests/fault/torture/worker/pace.h"

namespace picket::torture {

// Writes files in `root`, and reads them many times at once until `pace` stops. Errors are expected. Returns false as
// soon as a read gives wrong bytes.
bool RunGreedy(client::Client& cluster, Pace& pace, const std::string& root);

}  // namespace picket::torture
