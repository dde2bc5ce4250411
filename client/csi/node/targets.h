// A pod's target path, which is a bind mount of the staged volume.
#pragma once

#include <cstdint>
#include <string>

#include "client/csi/base/calls.h"
#include "client/csi/base/mount_table.h"

namespace picket::csi::targets {

// The target appears in one step, so it is never writable by mistake, and never a bare directory after a success.
Outcome<> Bind(const MountInfo& staged, const std::string& target, bool read_only);
// Unmounts it, and removes the directory if that is empty. It never deletes a file.
Outcome<> Remove(const std::string& target, const std::string& volume);
// FAILED_PRECONDITION if a pod has that mount.
Outcome<> CheckUnused(const MountInfo& staged);
// Lets the group write in the volume's top directory, and new files inherit it. Nothing below is changed.
Outcome<> GiveToGroup(const std::string& top, uint32_t group);

}  // namespace picket::csi::targets
