// The check that what was read of a file in the store is its content.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "client/cli/engine/copy/local_file.h"
#include "client/cli/engine/copy/plan.h"
#include "client/cli/shell/context.h"
#include "picket/client.h"

namespace picket::cli {

enum class Growth : uint8_t { kRefused, kAllowed };

// After `bytes` were read to the end of a file that was `opened`: kCorrupt if that is not its length, kConflict if
// it was written meanwhile. A file that was replaced or deleted was still read as it was. One that was open already
// has no fixed content and passes.
client::Result<> CheckUnchanged(client::Client& client, const client::FileStatus& opened, uint64_t bytes,
                                Growth growth = Growth::kRefused);

// What to report when reading has failed. Replicas that are too short are no outage if the file has been truncated.
client::Error CauseOfFailedRead(client::Client& client, const client::FileStatus& opened, client::Error failure);

// The parts of a closed file that are no holes, in order. kConflict if it has changed since it was `opened`.
client::Result<std::vector<ByteRange>> StoredRanges(client::Client& client, const client::FileStatus& opened);

// The sources of a batch. Nothing for a file that is open, has changed or is no longer small: it is to be read alone.
std::vector<std::optional<client::Result<client::FileContent>>> ReadUnchanged(client::Client& client,
                                                                              const Items& files);

// Warns that a copy of an open file has only what was visible.
void WarnIfOpen(Context& context, const client::FileStatus& source);

}  // namespace picket::cli
