// picket mirror promote, demote and forget, which change what a directory is to its mirror, and picket mirror status.
// Each needs only the directory's own cluster, and can be repeated after a failure.
//
// A promotion takes the mirror's lock with an outside token. That ends a running round at once, and the master then
// refuses the lock to every mirror, of any release, until the mark is reset.
#pragma once

#include <string>

#include "client/cli/shell/cluster_pair.h"

namespace picket::cli {

struct MirroredDirectory {
  std::string path;
  std::string lock;  // empty: the one that its mirror has used
};

client::Result<> PromoteMirror(Context& context, const ClusterSide& side, const MirroredDirectory& directory);
// `force` fences those who have files open there.
client::Result<> DemoteMirror(Context& context, const ClusterSide& side, const MirroredDirectory& directory,
                              bool force);
client::Result<> ForgetMirrors(Context& context, const ClusterSide& side, const std::string& path);
client::Result<> ShowMirrors(Context& context, client::Client& client, const std::string& path);

}  // namespace picket::cli
