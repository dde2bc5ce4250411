#include "common/env/posix/net/local_sockets.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <chrono>

#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::posix {
namespace {

constexpr size_t kSocketNameSize = 16 + 1 + 8;
// As much as a reader or a writer has under way. The kernel limits it to net.core.wmem_max.
constexpr int kLocalSendBuffer = 4 << 20;
constexpr int kPassRights = 83;  // SO_PASSRIGHTS, since Linux 6.16

// The address of a socket in a directory whose path may have any length.
class LocalAddress {
 public:
  LocalAddress(const std::string& dir, const std::string& name) {
    std::string path = dir + "/" + name;
    if (path.size() >= sizeof address_.sun_path) {
      dir_ = UniqueFd(::open(dir.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
      path = fmt::format("/proc/self/fd/{}/{}", dir_.get(), name);
    }
    path.copy(address_.sun_path, sizeof address_.sun_path - 1);
  }
  // These return an errno, or 0.
  int Bind(int socket) const { return ::bind(socket, get(), sizeof address_) == 0 ? 0 : errno; }
  int Connect(int socket) const { return ::connect(socket, get(), sizeof address_) == 0 ? 0 : errno; }

 private:
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&address_); }

  UniqueFd dir_;
  sockaddr_un address_{.sun_family = AF_UNIX, .sun_path = {}};
};

UniqueFd NewLocalSocket() { return UniqueFd(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)); }

// Whatever the umask. The directory's owner may have put a symbolic link in its place.
bool SetModeOf(const std::string& path, mode_t mode) {
  return ::fchmodat(AT_FDCWD, path.c_str(), mode, AT_SYMLINK_NOFOLLOW) == 0;
}

// Those that look like a server's.
std::vector<std::string> SocketNamesIn(const std::string& dir) {
  std::vector<std::string> names;
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(::opendir(dir.c_str()), ::closedir);
  for (size_t i = 0; stream && i < LocalSockets::kMaxListed; ++i) {
    const dirent* const entry = ::readdir(stream.get());
    if (entry == nullptr) break;
    const std::string_view name = entry->d_name;
    if (name.size() == kSocketNameSize && name.find_first_not_of("0123456789abcdef-") == std::string_view::npos) {
      names.emplace_back(name);
    }
  }
  return names;
}

void RemoveStaleSockets(const std::string& dir, const std::string& own_name) {
  const auto now = std::chrono::system_clock::now();
  for (const std::string& name : SocketNamesIn(dir)) {
    const std::string path = fmt::format("{}/{}", dir, name);
    struct stat entry{};
    if (::lstat(path.c_str(), &entry) != 0 || !S_ISSOCK(entry.st_mode)) continue;
    const auto age = now - std::chrono::system_clock::from_time_t(entry.st_mtime);
    if (name != own_name && age < LocalSockets::kStaleAfter) continue;
    const bool dead = LocalAddress(dir, name).Connect(NewLocalSocket().get()) == ECONNREFUSED;
    if (dead || PICKET_MUTANT(local_socket_keeps_live)) ::unlink(path.c_str());
  }
}

}  // namespace

std::string LocalSocketName(const Endpoint& server) {
  return fmt::format("{:016x}-{:08x}", server.server.value, Crc32c(server.ToString()));
}

std::optional<ucred> LocalPeerOf(int socket) {
  int family = 0;
  socklen_t size = sizeof family;
  if (::getsockopt(socket, SOL_SOCKET, SO_DOMAIN, &family, &size) != 0 || family != AF_UNIX) return std::nullopt;
  ucred peer{};
  size = sizeof peer;
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 ? std::optional(peer) : std::nullopt;
}

void SetLocalOptions(int socket) {
  ::setsockopt(socket, SOL_SOCKET, SO_SNDBUF, &kLocalSendBuffer, sizeof kLocalSendBuffer);
}

void SocketFile::Remove() {
  if (!std::exchange(removed_, true)) ::unlink(path_.c_str());
}

Result<LocalSockets::Bound> LocalSockets::Listen(const Endpoint& advertised, int backlog) const {
  if (dirs_.empty()) return Fail(Code::kNotFound, "local sockets are switched off");
  const std::string& dir = dirs_.front();
  if (dir != kSystemSocketDir) {
    if (::mkdir(dir.c_str(), 0755) == 0) {
      SetModeOf(dir, 0755);
    } else if (errno != EEXIST) {
      return Fail(Code::kIoError, ErrnoError(errno, "create", dir).message);
    }
  }
  PICKET_TRY(CheckSocketDir(dir, ::geteuid()));
  const std::string name = LocalSocketName(advertised);
  const std::string path = dir + "/" + name;
  RemoveStaleSockets(dir, name);
  Bound bound{NewLocalSocket(), nullptr};
  const auto failed = [&path](int error) { return Fail(Code::kIoError, ErrnoError(error, "listen on", path).message); };
  if (!bound.fd) return failed(errno);
  if (const int error = LocalAddress(dir, name).Bind(bound.fd.get()); error != 0) return failed(error);
  bound.file = std::make_unique<SocketFile>(path);
  // A descriptor from a client is never taken, but the kernel's closing it can take as long as the client likes.
  constexpr int kOff = 0;
  ::setsockopt(bound.fd.get(), SOL_SOCKET, kPassRights, &kOff, sizeof kOff);
  // Everybody may connect, as to the port. OwnerGate guards both.
  if (!SetModeOf(path, 0666) || ::listen(bound.fd.get(), backlog) != 0) return failed(errno);
  return bound;
}

UniqueFd LocalSockets::Connect(const Endpoint& server) const {
  if (!server.server) return {};
  for (const std::string& dir : dirs_) {
    if (!CheckSocketDir(dir, ::geteuid())) continue;
    UniqueFd socket = NewLocalSocket();
    if (LocalAddress(dir, LocalSocketName(server)).Connect(socket.get()) != 0) continue;
    SetLocalOptions(socket.get());
    return socket;
  }
  return {};
}

bool LocalSockets::Has(const Endpoint& server, Mono now) {
  if (!server.server) return false;
  if (!listed_at_ || now - *listed_at_ >= kListingLifetime) {
    listed_at_ = now;
    listed_.clear();
    for (const std::string& dir : dirs_) {
      if (!CheckSocketDir(dir, ::geteuid())) continue;
      for (std::string& name : SocketNamesIn(dir)) listed_.insert(std::move(name));
    }
  }
  return !listed_.empty() && listed_.contains(LocalSocketName(server));
}

}  // namespace picket::posix
