// The watch of all inodes, with which a mount validates its caches (docs/protocol/mount.md).
#pragma once

#include <string_view>

namespace picket {

// The path of such a WATCH. A master that lacks it answers INVALID_ARGUMENT, as for any other malformed path.
inline constexpr std::string_view kEveryInode = "at:*";

}  // namespace picket
