#include "common/env/posix/net/owner_gate.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <array>
#include <fstream>

#include "common/env/posix/net/peer_owner.h"
#include "common/env/posix/net/refusal_reply.h"
#include "common/env/posix/net/socket_relay.h"

namespace picket::posix {
namespace {

// Nothing if every user is mapped (user_namespaces(7)).
std::optional<uid_t> UnmappedUid() {
  uint64_t inside = 0;
  uint64_t outside = 0;
  uint64_t count = 0;
  std::ifstream map("/proc/self/uid_map");
  if (!(map >> inside >> outside >> count) || count == UINT32_MAX) return std::nullopt;
  constexpr uid_t kDefaultOverflowUid = 65534;
  uid_t uid = 0;
  std::ifstream setting("/proc/sys/kernel/overflowuid");
  return setting >> uid ? uid : kDefaultOverflowUid;
}

std::unexpected<Error> NotTheOwner(const std::string& reason) {
  const std::string message =
      fmt::format("this server admits only its owner (uid {}) and root, and {}", ::geteuid(), reason);
  return Fail(Error(Code::kPermissionDenied, message)
                  .WithNextStep("the owner can admit everybody with 'picket dev up --admit all', or by the setting "
                                "owner_only = false"));
}

}  // namespace

OwnerGate::OwnerGate(Env& env, Loop& loop, bool owner_only)
    : env_(env), loop_(loop), owner_only_(owner_only), unmapped_uid_(owner_only ? UnmappedUid() : std::nullopt) {}

Status OwnerGate::Check(int socket) const {
  const auto peer = PeerOwnerOf(socket);
  if (!peer) {
    const Code code = peer.error().code;
    if (code == Code::kConnectionLost || code == Code::kUnavailable) return Fail(peer.error());
    return NotTheOwner("cannot identify this client: " + peer.error().message);
  }
  if (*peer == unmapped_uid_) return NotTheOwner("cannot identify this client: it is in another user namespace");
  if (*peer != ::geteuid() && *peer != 0) return NotTheOwner(fmt::format("this client has uid {}", *peer));
  return {};
}

UniqueFd OwnerGate::Admit(UniqueFd socket) {
  const Status admitted = owner_only_ ? Check(socket.get()) : Status();
  if (admitted) return socket;
  if (admitted.error().code == Code::kConnectionLost) return {};
  if (env_.Now() >= quiet_until_) {
    quiet_until_ = env_.Now() + kWarningInterval;
    env_.Log(LogLevel::kWarning, "a connection is refused: " + admitted.error().message);
  }
  if (admitted.error().code == Code::kPermissionDenied && replies_ < kMaxReplies) {
    ++replies_;
    env_.Spawn(Reply(std::move(socket), admitted.error()));
  }
  return {};
}

// It goes on reading after the reply, because closing with unread bytes resets the connection, and the peer would lose
// the reply.
Task<> OwnerGate::Reply(UniqueFd socket, Error refusal) {
  asio::ip::tcp::socket watched(loop_.io());
  boost::system::error_code failed;
  watched.assign(asio::ip::tcp::v4(), socket.get(), failed);
  const int fd = failed ? socket.get() : socket.release();
  std::string received;
  std::optional<std::string> reply;
  for (const Mono deadline = env_.Now() + kReplyPatience; !failed && env_.Now() < deadline;) {
    const Status ready = co_await SocketReady(env_, watched, asio::socket_base::wait_read, deadline - env_.Now());
    if (!ready) break;
    std::array<char, kMaxRequestBytes> piece{};
    const ssize_t size = ::recv(fd, piece.data(), piece.size(), MSG_DONTWAIT);
    if (size == 0 || (size < 0 && errno != EAGAIN)) break;
    if (size < 0 || reply) continue;
    received.append(piece.data(), static_cast<size_t>(size));
    reply = RefusalReply(received, refusal);
    if (!reply && received.size() >= kMaxRequestBytes) break;
    if (!reply) continue;
    ::send(fd, reply->data(), reply->size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    ::shutdown(fd, SHUT_WR);
  }
  --replies_;
}

}  // namespace picket::posix
