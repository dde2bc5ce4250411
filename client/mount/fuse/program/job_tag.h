// The private mount of `picket lock --mount` has a tag at the end of its source in the kernel's table. It names the
// lock and its generation, so that a job can wait for its predecessor's mount, and removes only its own. Pure.
#pragma once

#include <string_view>

#include "client/mount/fuse/program/command_line.h"

namespace picket::fuse {

// Sets `job_tag` by the last sequencer or the volume's holder, appends it to the source, and drops the outer locks of
// other clusters.
Status TagJob(Settings* settings);
// Whether that source has the tag of any job.
bool IsOfJob(std::string_view source);
// Whether that source has the tag of an earlier holder of the same lock. False for an empty `tag`.
bool IsOfEarlierJob(std::string_view source, std::string_view tag);

}  // namespace picket::fuse
