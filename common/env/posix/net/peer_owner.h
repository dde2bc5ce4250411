// Which account of this machine is at the other end of an accepted connection.
#pragma once

#include <sys/types.h>

#include "common/base/error.h"

namespace picket::posix {

// The user ID with which the peer's socket was made, for a Unix or a TCP socket. It does not wait. Errors:
//   kConnectionLost  the peer has closed its socket, so its owner can no longer be told
//   kNotFound        the peer is on another machine, or in another network namespace
//   kUnavailable     this process is short of descriptors or memory
//   kUnsupported     the kernel does not answer sock_diag(7)
Result<uid_t> PeerOwnerOf(int socket);

}  // namespace picket::posix
