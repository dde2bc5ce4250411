// Checks of the disks and directories that servers are to use.
#pragma once

#include <string>
#include <vector>

#include "client/cli/cluster/machine.h"

namespace picket::cli::setup {

// From the file that `init` writes last. All fields are empty if there is none.
struct DirectoryOwner {
  std::string role;
  std::string cluster_id;
  std::string server;
};
DirectoryOwner OwnerOf(const std::string& directory);

// Accepts a directory that is missing, empty, left by an interrupted init, or that of a `role` of this cluster, on a
// disk that is mounted, writable and not full.
void CheckDataDirectory(Machine& machine, const std::string& directory, const std::string& role);
// Checks the directories given with --disk. Returns whether they all exist.
bool CheckDisks(Machine& machine);
// Has systemd mount the disks, and lets the unit write to them.
std::string DiskDropIn(const Host& host, const std::vector<std::string>& disks);

}  // namespace picket::cli::setup
