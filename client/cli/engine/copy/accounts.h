// The users and groups of this machine, by name and by id. Results are cached; thread-safe.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

namespace picket::cli {

// The number in decimal if the id has no name.
std::string LocalUserName(uid_t id);
std::string LocalGroupName(gid_t id);

// A name that is not known but is a decimal number stands for that id.
std::optional<uid_t> LocalUserId(const std::string& name);
std::optional<gid_t> LocalGroupId(const std::string& name);

}  // namespace picket::cli
