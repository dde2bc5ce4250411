#include "common/env/posix/net/peer_owner.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cstring>

#include "common/env/posix/fd.h"
#include "common/env/posix/net/local_sockets.h"

namespace picket::posix {
namespace {

union InetAddress {
  sockaddr any;
  sockaddr_in v4;
  sockaddr_in6 v6;
};

struct DiagRequest {
  nlmsghdr header;
  inet_diag_req_v2 body;
};

// Attributes follow the body, and are cut off.
struct DiagResponse {
  nlmsghdr header;
  union {
    inet_diag_msg found;
    nlmsgerr failure;
  };
};

std::unexpected<Error> PeerIsGone() { return Fail(Code::kConnectionLost, "the peer has closed the connection"); }
std::unexpected<Error> PeerIsElsewhere() { return Fail(Code::kNotFound, "it is not on this machine"); }

std::unexpected<Error> DiagFailure(int os_error) {
  Error error = ErrnoError(os_error, "use", "sock_diag");
  if (error.code != Code::kUnavailable) error.code = Code::kUnsupported;
  return Fail(std::move(error));
}

bool GetPeerAddress(int socket, InetAddress* address) {
  socklen_t size = sizeof *address;
  return ::getpeername(socket, &address->any, &size) == 0;
}

// The connection as the peer sees it.
inet_diag_sockid IdOfPeerSocket(const InetAddress& peer, const InetAddress& own) {
  inet_diag_sockid id{};
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  if (peer.any.sa_family == AF_INET) {
    id.idiag_sport = peer.v4.sin_port;
    id.idiag_dport = own.v4.sin_port;
    id.idiag_src[0] = peer.v4.sin_addr.s_addr;
    id.idiag_dst[0] = own.v4.sin_addr.s_addr;
  } else {
    id.idiag_sport = peer.v6.sin6_port;
    id.idiag_dport = own.v6.sin6_port;
    std::memcpy(id.idiag_src, &peer.v6.sin6_addr, sizeof id.idiag_src);
    std::memcpy(id.idiag_dst, &own.v6.sin6_addr, sizeof id.idiag_dst);
    id.idiag_if = peer.v6.sin6_scope_id;
  }
  return id;
}

// The kernel has answered by the time that send(2) returns.
Result<inet_diag_msg> FindTcpSocket(sa_family_t family, const inet_diag_sockid& id) {
  const UniqueFd diag(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!diag) return DiagFailure(errno);
  DiagRequest request{};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = static_cast<uint8_t>(family);
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.idiag_states = ~0U;
  request.body.id = id;
  if (::send(diag.get(), &request, sizeof request, 0) < 0) return DiagFailure(errno);
  DiagResponse response{};
  const ssize_t size = ::recv(diag.get(), &response, sizeof response, 0);
  if (size < 0) return DiagFailure(errno);
  if (response.header.nlmsg_type == NLMSG_ERROR) {
    return response.failure.error == -ENOENT ? PeerIsElsewhere() : DiagFailure(-response.failure.error);
  }
  if (response.header.nlmsg_type != SOCK_DIAG_BY_FAMILY || size != sizeof response) return DiagFailure(EPROTO);
  return response.found;
}

}  // namespace

Result<uid_t> PeerOwnerOf(int socket) {
  if (const auto local = LocalPeerOf(socket)) return local->uid;
  InetAddress peer{};
  InetAddress own{};
  socklen_t size = sizeof own;
  if (!GetPeerAddress(socket, &peer) || ::getsockname(socket, &own.any, &size) != 0) return PeerIsGone();
  const auto found = FindTcpSocket(peer.any.sa_family, IdOfPeerSocket(peer, own));
  // After a reset, the peer's port may already belong to somebody else's socket.
  if (!GetPeerAddress(socket, &peer)) return PeerIsGone();
  if (!found) return Fail(found.error());
  // Where no connection matches, the kernel returns whatever listens on the peer's port.
  const int state = found->idiag_state;
  if (state == TCP_LISTEN) return PeerIsElsewhere();
  // A socket that has been closed has no inode, and is soon reported with user ID 0, although its request can still be
  // read here. One that has only been shut down for writing keeps both.
  const bool connected = state == TCP_ESTABLISHED || state == TCP_FIN_WAIT1 || state == TCP_FIN_WAIT2;
  if (!connected || found->idiag_inode == 0) return PeerIsGone();
  return found->idiag_uid;
}

}  // namespace picket::posix
