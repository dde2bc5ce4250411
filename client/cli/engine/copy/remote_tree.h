// Trees of the store in a plan: the source of get and cp.
#pragma once

#include <string>
#include <vector>

#include "client/cli/engine/copy/plan.h"
#include "client/cli/shell/context.h"
#include "picket/client.h"

namespace picket::cli {

PlannedItem ItemOf(const client::FileStatus& source, std::string target);
// With the source's ACL, and a mode that gives nobody more than the ACL does (I252).
client::Result<PlannedItem> SourceItemOf(client::Client& client, const client::FileStatus& source, std::string target);

// All entries, in the order of names. Fails if one has a name that could lead out of a local directory.
client::Result<std::vector<client::FileStatus>> ListRemote(client::Client& client, const std::string& directory);

struct RemoteRoot {
  client::FileStatus source;
  std::string target;
};
// Directories that cannot be listed are reported and left out, as are special files other than symbolic links.
Walk RemoteWalk(client::Client& client, std::vector<RemoteRoot> roots);

}  // namespace picket::cli
