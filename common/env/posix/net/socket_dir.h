// The directories that hold chunkservers' local sockets, and whether one can be trusted.
//
// I1180: whoever can replace a socket can relay its handshake, and so read the payloads that travel outside TLS.
// Neither side therefore uses a directory that other users can write or replace.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "common/base/error.h"

namespace picket::posix {

inline constexpr char kSocketDirVariable[] = "PICKET_SOCKET_DIR";
// The packages create it. A server does not, so that it is used only where somebody has set it up.
inline constexpr char kSystemSocketDir[] = "/run/picket";
inline constexpr char kNoSocketDir[] = "none";

// That of the servers of this user's `picket dev`. Unlike XDG_RUNTIME_DIR, it is the same in every shell.
std::string UserSocketDir();
// The value of kSocketDirVariable, or else the system's directory and the user's.
std::vector<std::string> ClientSocketDirs();
// At most one: the setting unless it is empty, or else the variable's value, or else the system's directory.
std::vector<std::string> ServerSocketDirs(const std::string& setting);

// Succeeds if only root, `user` and the directory's owner can change what is in it. The way to it must not leave the
// choice of that owner to others: in a directory such as /tmp, only entries of root and `user` count. kNotFound,
// kPermissionDenied. REQUIRES: `dir` is absolute.
Status CheckSocketDir(const std::string& dir, uid_t user);

}  // namespace picket::posix
