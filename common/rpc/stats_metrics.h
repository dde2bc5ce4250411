// What a server has answered, as figures: how long it took, payload bytes, and refusals by code.
#pragma once

#include "common/obs/metrics.h"
#include "common/rpc/stats.h"
#include "common/rpc/user_accounts.h"

namespace picket {

// Methods that nobody has called are left out.
void MeasureRpc(const RpcStats& stats, MetricsPage* page);
// The busiest users of this server.
void MeasureUsers(const std::vector<UserUsage>& rows, MetricsPage* page);
void MeasureRequestMemory(uint64_t bytes, MetricsPage* page);

}  // namespace picket
