// How many snapshots a cluster and a user may have (I227). A schedule counts with all the snapshots that it keeps from
// the start, so one that was accepted never runs out of room (I802). Runs on the master's executor.
#pragma once

#include <string>

#include "master/metadata/namespace/namespace.h"

namespace picket {

// Snapshots of earlier releases have no creator, and count for the owner that they show.
std::string SnapshotCreator(const Namespace& names, uint64_t as_of);

// Whether `user`, which is empty for a superuser, may have `more` snapshots. A tenth of `limit` is for superusers.
Status CheckSnapshotRoom(const Namespace& names, size_t limit, const std::string& user, size_t more);

}  // namespace picket
