// The report of a restore for people, as picket-master and the CLI print it.
#pragma once

#include <string>

#include "proto/archive.pb.h"

namespace picket {

// In security/ of a restored directory, for the command that logs the operator in: one name to a line.
inline constexpr char kRestoredSuperusersFile[] = "restored-superusers";

// Lines that end with a newline. They say what became of the chunks only if the restore is finished.
std::string DescribeRestore(const proto::RestoreReport& report);

}  // namespace picket
