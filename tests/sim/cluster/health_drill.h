// Tries what the status promises, on a cluster without working clients (I763). A broken promise fails the world with
// "false-healthy". A cluster that is not healthy promises nothing; checks whose causes outlast a run are ignored.
#pragma once

#include "tests/sim/cluster/cluster.h"

namespace picket::sim {

// Writes a file with the default settings, and reads it back.
void DrillWrite(World& world, Cluster& cluster);

// Destroys the masters, and as many chunkservers as the margin of hosts allows, those with the archive first. A restore
// must then bring back every name and every chunk. It begins with CheckMembersEqual, and ends the cluster.
void DrillRestore(World& world, Cluster& cluster);

// The bases of the metadata archive on that node's disk.
std::vector<std::string> ArchiveBasesOn(Node& node);

// No backup is taken, clocks stay wrong, and gateways end with their clients.
bool OutlastsFaults(std::string_view check);

}  // namespace picket::sim
