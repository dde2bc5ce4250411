// HDFS's virtual directory /.reserved. Pure.
//
// /.reserved/.inodes/ID is the file or directory with that ID, wherever it is now; Hadoop's path handles use it.
// /.reserved/raw/PATH is PATH, with its extended attributes of the namespace "raw.".
#pragma once

#include <string>
#include <string_view>

#include "common/base/error.h"
#include "proto/client_master.pb.h"

namespace picket::hadoop_rules {

inline constexpr std::string_view kReservedDirectory = "/.reserved";

// True for `ancestor` itself and for what is below it.
bool IsBelow(std::string_view path, std::string_view ancestor);
bool IsRawPath(std::string_view path);
// The path to send to the master.
std::string MasterPath(std::string_view path);
// kInvalidArgument if the result of MasterPath is still in /.reserved.
Status CheckNotReserved(std::string_view master_path);

proto::FileStatus ReservedStatus();
proto::ListResponse ReservedListing(std::string_view start_after);

}  // namespace picket::hadoop_rules
