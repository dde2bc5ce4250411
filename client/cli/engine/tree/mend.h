// Restores the lost chunks of a file from a local copy. The bytes of each are written to a temporary file in the root
// directory, from which the master has them copied if their length and digest are those that it has recorded.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/cli/shell/context.h"
#include "picket/client.h"

namespace picket::cli {

struct MendOutcome {
  client::ChunkInfo chunk;
  client::Result<> result;
};

// Judges by the replicas that it lists, which spares the master a question about each chunk of a large file.
bool LooksReadable(const client::ChunkInfo& chunk);

// Closes the file if one of its open chunks has only damaged replicas or none, and returns its status then.
client::Result<std::optional<client::FileStatus>> CloseIfDamaged(Context& context, client::Client& client,
                                                                 const client::FileStatus& file);

// One outcome for each chunk that was lost. kPermissionDenied if there is one, unless the user is a superuser.
client::Result<std::vector<MendOutcome>> MendFile(Context& context, client::Client& client,
                                                  const client::FileStatus& file, const std::string& local);

}  // namespace picket::cli
