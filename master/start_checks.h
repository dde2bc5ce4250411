// Settings with which a master refuses to start.
#pragma once

#include <optional>

#include "master/operations/group/group_file.h"
#include "master/options/master_options.h"

namespace picket {

// kInvalidArgument for settings that contradict each other.
Status CheckOptions(const MasterOptions& options);
// kInvalidArgument unless the settings and the directory agree on whether this master is in a group.
Status CheckMembership(const MasterOptions& options, const std::optional<GroupFile>& group);

}  // namespace picket
