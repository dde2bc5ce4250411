// A chunkserver as an operator names it.
#pragma once

#include <string>

#include "picket/client.h"

namespace picket::cli {

// The id of the chunkserver with that id or address, of several the one that was heard last; kNotFound.
client::Result<std::string> FindServerId(client::Client& client, const std::string& name);

}  // namespace picket::cli
