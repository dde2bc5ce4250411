// The route for /metrics and /healthz. Runs on one executor.
#pragma once

#include "client/gateway/http/http_port.h"

namespace picket::gateway {

Task<bool> ServeMonitor(RoutedRequest request);

}  // namespace picket::gateway
