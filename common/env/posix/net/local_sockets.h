// Chunkservers' Unix sockets: their names, and how they are created, found and connected to. Runs on the loop; the
// directories are expected to be in memory, as /run is.
#pragma once

#include <sys/socket.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/net/socket_dir.h"

namespace picket::posix {

// The server's ID and a checksum of its advertised address. The ID alone would also be that of a copy of its data
// directory in another cluster.
std::string LocalSocketName(const Endpoint& server);
// Who has connected. Nothing if it is not a Unix socket.
std::optional<ucred> LocalPeerOf(int socket);
// For a connected socket.
void SetLocalOptions(int socket);

// The name of a listening socket, which is removed with it.
class SocketFile {
 public:
  explicit SocketFile(std::string path) : path_(std::move(path)) {}
  ~SocketFile() { Remove(); }
  SocketFile(const SocketFile&) = delete;
  SocketFile& operator=(const SocketFile&) = delete;

  const std::string& path() const { return path_; }
  // Idempotent. REQUIRES: the socket still listens, so that no successor has taken the name.
  void Remove();

 private:
  const std::string path_;
  bool removed_ = false;
};

class LocalSockets {
 public:
  // For so long, Has answers from memory.
  static constexpr Nanos kListingLifetime = 2s;
  // A younger socket that refuses connections may belong to a server between bind(2) and listen(2).
  static constexpr Nanos kStaleAfter = 1min;
  static constexpr size_t kMaxListed = 4096;  // entries of one directory

  explicit LocalSockets(std::vector<std::string> dirs) : dirs_(std::move(dirs)) {}

  struct Bound {
    UniqueFd fd;  // non-blocking
    std::unique_ptr<SocketFile> file;
  };
  // In the first directory, which it creates unless it is the system's. It removes the sockets that dead servers have
  // left there, and never one that listens. Errors as of Net::ListenLocally.
  Result<Bound> Listen(const Endpoint& advertised, int backlog) const;
  // A connected, non-blocking socket. Empty if none accepts at once.
  UniqueFd Connect(const Endpoint& server) const;
  bool Has(const Endpoint& server, Mono now);

 private:
  const std::vector<std::string> dirs_;
  std::set<std::string> listed_;
  std::optional<Mono> listed_at_;
};

}  // namespace picket::posix
