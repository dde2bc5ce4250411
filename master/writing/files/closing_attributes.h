// The mode and access time that a mount sends with the close of a file (I750).
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "proto/client_master.pb.h"

namespace picket {

// Changes `file`, which the caller writes, and notes the event. It skips what a later change has outdated, because a
// refusal would lose the file's content. kInvalidArgument for a mode above 0777.
Status ApplyClosingAttributes(const Namespace& names, const proto::Caller& caller,
                              const proto::ClosingAttributes& attributes, Batch* batch, Entry* file);

}  // namespace picket
