#include "common/env/posix/net/file_passer.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <array>
#include <system_error>

#include "common/base/mutation.h"
#include "common/env/posix/disk/passed_file.h"
#include "common/env/posix/disk/posix_file.h"
#include "common/env/posix/net/socket_relay.h"
#include "common/env/posix/passed_descriptor.h"

namespace picket::posix {
namespace {

// The kernel doubles it, and charges about 768 bytes for each unread file: so there are at most about 64.
constexpr int kPairBufferBytes = 24 << 10;

}  // namespace

FilePasser FilePasser::Greet(int socket) {
  std::array<int, 2> ends{-1, -1};
  const bool made = ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) == 0;
  UniqueFd ours(made ? ends[0] : -1);
  const UniqueFd theirs(made ? ends[1] : -1);
  if (made && ::shutdown(ours.get(), SHUT_RD) == 0 && PassedDescriptor::Send(socket, theirs.get())) {
    ::setsockopt(ours.get(), SOL_SOCKET, SO_SNDBUF, &kPairBufferBytes, sizeof kPairBufferBytes);
    return FilePasser(std::move(ours));
  }
  const char greeting = 0;
  // Without it, the client would take the first byte of a response for the greeting.
  if (::send(socket, &greeting, 1, MSG_NOSIGNAL) != 1) ::shutdown(socket, SHUT_RDWR);
  return {};
}

Task<Result<FilePasser>> FilePasser::AwaitGreeting(Env* env, boost::asio::ip::tcp::socket* socket, Nanos timeout) {
  const Mono deadline = env->Now() + timeout;
  while (true) {
    errno = 0;
    if (auto pair = PassedDescriptor::Receive(socket->native_handle())) co_return FilePasser(std::move(*pair));
    if (const int error = errno; error != EAGAIN) {
      co_return Fail(Code::kConnectionLost, error == 0 ? "closed by the peer" : std::generic_category().message(error));
    }
    PICKET_CO_TRY(co_await SocketReady(*env, *socket, asio::socket_base::wait_read, deadline - env->Now()));
  }
}

bool FilePasser::Pass(const File& file) const {
  const auto* const own = dynamic_cast<const PosixFile*>(&file);
  if (!pair_ || own == nullptr) return false;
  const bool read_only = (::fcntl(own->fd(), F_GETFL) & O_ACCMODE) == O_RDONLY;
  return (read_only || PICKET_MUTANT(local_socket_read_only)) && PassedDescriptor::Send(pair_.get(), own->fd());
}

std::shared_ptr<File> FilePasser::Take() const {
  std::optional<UniqueFd> fd = pair_ ? PassedDescriptor::Receive(pair_.get()) : std::nullopt;
  return fd && *fd ? AdoptPassedFile(std::move(*fd)) : nullptr;
}

}  // namespace picket::posix
