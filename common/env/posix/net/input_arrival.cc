#include "common/env/posix/net/input_arrival.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

namespace picket::posix {
namespace {

// Shorter waits count as none, so a busy connection needs no system calls for them.
constexpr Nanos kShortestInputAge = 50ms;

Nanos SinceLastData(int fd) {
  tcp_info info{};
  socklen_t size = sizeof info;
  ::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size);
  return std::chrono::milliseconds(info.tcpi_last_data_recv);
}

}  // namespace

size_t UnreadBytes(int fd) {
  int bytes = 0;
  ::ioctl(fd, SIOCINQ, &bytes);
  return static_cast<size_t>(bytes);
}

void InputArrival::BeforeRead(int fd, uint64_t read_bytes, Mono now) {
  if (read_bytes < backlog_end_) return;
  arrival_ = now;
  if (now - std::exchange(last_read_, now) < kShortestInputAge) return;
  const size_t unread = UnreadBytes(fd);
  if (unread == 0) return;
  const Nanos age = SinceLastData(fd) + std::exchange(handshake_, {});
  if (age < kShortestInputAge) return;
  arrival_ -= age;
  backlog_end_ = read_bytes + unread;
}

void InputArrival::AfterHandshake(Mono now) {
  handshake_ = now - arrival_;
  last_read_ = {};
  backlog_end_ = 0;
}

}  // namespace picket::posix
