// Reads a chunkserver's quarantine page by page, whatever the server's release (I242).
// Runs on the master's executor.
#pragma once

#include "master/chunks/servers/orders.h"

namespace picket {

// The page's `next` is empty only if no further entry matches. Releases up to 0.2.0 ignore the request and return their
// first entries, so it is applied here; kUnsupported if the page would begin beyond those.
Task<Result<proto::ListQuarantineResponse>> ReadQuarantinePage(Orders* orders, ServerId server, Incarnation incarnation,
                                                               proto::ListQuarantineRequest request, Nanos timeout);

}  // namespace picket
