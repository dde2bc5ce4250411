// Compares the status in the answer to a change with that of a later STAT.
#pragma once

#include <string>

#include "proto/file_status.pb.h"

namespace picket {

// Serialised, and with what only a lookup says of a file that has no extended attributes.
inline std::string AsLookedUp(proto::FileStatus status) {
  status.set_no_xattrs(true);
  return status.SerializeAsString();
}

}  // namespace picket
