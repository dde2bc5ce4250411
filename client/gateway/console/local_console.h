// The server of `picket console`: the console on a loopback port, for one browser, as the user of one client.
//
// Other users of the machine can reach the port, so the link carries a key that a browser exchanges, once, for a
// secret. The page sends the secret in a header. A cookie would also go to every other port of the machine. Runs on the
// client's executor.
#pragma once

#include <string>

#include "client/gateway/base/ports.h"
#include "client/gateway/console/console.h"

namespace picket::gateway {

class LocalConsole {
 public:
  static constexpr size_t kMaxConnections = 256;

  explicit LocalConsole(FileSystem& fs);

  // Listens on 127.0.0.1; 0 is any free port. Returns the one-time link. kUnsupported if the master's release is wrong.
  Task<Result<std::string>> Start(uint16_t port);
  // Never ends.
  Task<Status> Run();

 private:
  Task<Status> Route(Exchange& http);
  Status LogIn(Exchange& http);
  // Permits the download of one path. A browser cannot add a header to a download.
  std::string TicketFor(const std::string& path) const;
  Task<Status> Download(Exchange& http, Url url);

  FileSystem& fs_;
  const Options options_;
  Ports ports_;
  std::string key_;  // empty once it has been used
  const std::string secret_;
};

}  // namespace picket::gateway
