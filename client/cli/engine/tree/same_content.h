// Compares a local file with one in the store by the digests that the master has. No data is transferred.
#pragma once

#include <functional>
#include <string>

#include "client/cli/engine/tree/live_servers.h"
#include "picket/client.h"

namespace picket::cli {

// False also if the file in the store is open, or either is missing. The digests are CRC32C: they detect accidents, not
// forgeries. With `live_servers`, also false if a chunk has no good replica on any of them; `on_lost` is
// called first if that is the only difference.
client::Result<bool> HasSameContent(client::Client& client, const std::string& local, const client::FileStatus& remote,
                                    LiveServers* live_servers, const std::function<void()>& on_lost = {});
// The same for two files in the store. False if their chunks differ in size.
client::Result<bool> HasSameChunks(client::Client& from, client::Client& client, const std::string& source,
                                   const client::FileStatus& copy, LiveServers& live_servers);

}  // namespace picket::cli
