#include "client/cli/mirror/local_claim.h"

#include <sys/socket.h>
#include <sys/un.h>

namespace picket::cli {

// The name of an abstract socket, which leaves no file behind. Nobody can connect, because it does not listen.
LocalFd ClaimOnThisMachine(const std::string& name) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  name.copy(&address.sun_path[1], sizeof address.sun_path - 2);
  LocalFd claim(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!claim || bind(claim.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) return LocalFd(-1);
  return claim;
}

}  // namespace picket::cli
