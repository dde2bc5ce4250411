// Creates local symbolic links, hard links and special files.
#pragma once

#include "client/cli/engine/copy/plan.h"

namespace picket::cli {

// With `replace`, it atomically takes the place of anything but a directory, and a symbolic link there is not followed.
// A FIFO, socket or device has mode 0600.
client::Result<> MakeLocalLink(const PlannedItem& item, bool replace);

}  // namespace picket::cli
