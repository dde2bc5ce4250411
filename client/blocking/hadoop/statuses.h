// Statuses, listings and block locations in the types of picket/hadoop.h. Runs on one executor.
#pragma once

#include "client/blocking/hadoop/connection.h"

namespace picket::client::hadoop {

FileInfo InfoOf(const proto::FileStatus& status);

Task<picket::Result<std::optional<FileInfo>>> FindInfo(rules::Actor& actor);
Task<picket::Result<Listing>> ListInfos(rules::Actor& actor, std::string start_after, bool with_blocks);
Task<picket::Result<std::vector<Block>>> FindBlocks(rules::Actor& actor, uint64_t offset, uint64_t length);

}  // namespace picket::client::hadoop
