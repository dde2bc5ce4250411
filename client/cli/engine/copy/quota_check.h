// Refuses a transfer whose known size does not fit a byte quota, before it starts. The master only checks that a quota
// is not used up when a chunk begins. The check is advisory: if the quotas cannot be read, the transfer goes ahead.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/engine/copy/destination.h"
#include "client/cli/engine/copy/plan.h"
#include "picket/client.h"

namespace picket::cli {

// For new files at or below `destination`. With `replace`, the files they replace are credited; without it, files that
// exist already are left out, since they will not be written. It walks only if there is a byte quota.
client::Result<> CheckQuotaForCopy(client::Client& client, const Destination& destination, const Walk& walk,
                                   bool replace);

// For `bytes` written into `path` at `offset` (nullopt: at its end). The file may be missing.
client::Result<> CheckQuotaForWrite(client::Client& client, const std::string& path, uint64_t bytes,
                                    std::optional<uint64_t> offset = std::nullopt);

}  // namespace picket::cli
