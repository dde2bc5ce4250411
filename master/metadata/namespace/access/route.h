// Checks the cached names by which a mount has reached a directory (I611).
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "proto/client_master.pb.h"

namespace picket {

// kConflict with kNameMoved unless the route's path leads this caller to its inode.
Status CheckRoute(const Namespace& names, const proto::Caller& caller, const proto::Route& route);

}  // namespace picket
