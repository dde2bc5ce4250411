// Passes an open file over a Unix socket, together with one byte (SCM_RIGHTS in unix(7)).
#pragma once

#include <sys/socket.h>

#include <array>
#include <cstring>
#include <optional>

#include "common/env/posix/fd.h"

namespace picket::posix {

class PassedDescriptor {
 public:
  // False if the peer has gone, or the kernel refuses.
  static bool Send(int socket, int fd) {
    PassedDescriptor passed;
    cmsghdr* const header = CMSG_FIRSTHDR(&passed.message_);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(sizeof fd);
    std::memcpy(CMSG_DATA(header), &fd, sizeof fd);
    return RetryOnEintr([&] { return ::sendmsg(socket, &passed.message_, MSG_NOSIGNAL); }) == 1;
  }

  // Waits for the byte, and leaves it in the socket, so that each process that shares the socket can get the file.
  // Nothing if the socket has ended. The descriptor is empty if the byte came without one.
  static std::optional<UniqueFd> Peek(int socket) { return Read(socket, MSG_PEEK); }
  // The same, but it takes the byte and does not wait: nothing, with errno EAGAIN, if none has come.
  static std::optional<UniqueFd> Receive(int socket) { return Read(socket, MSG_DONTWAIT); }

  PassedDescriptor(const PassedDescriptor&) = delete;

 private:
  PassedDescriptor() = default;

  static std::optional<UniqueFd> Read(int socket, int flags) {
    PassedDescriptor passed;
    passed.message_.msg_controllen = CMSG_LEN(sizeof(int));  // the padding has room for a second descriptor
    if (RetryOnEintr([&] { return ::recvmsg(socket, &passed.message_, flags | MSG_CMSG_CLOEXEC); }) != 1) {
      return std::nullopt;
    }
    int fd = -1;
    const cmsghdr* const header = CMSG_FIRSTHDR(&passed.message_);
    if (header != nullptr && header->cmsg_type == SCM_RIGHTS) std::memcpy(&fd, CMSG_DATA(header), sizeof fd);
    return UniqueFd(fd);
  }

  char byte_ = 0;
  iovec data_{.iov_base = &byte_, .iov_len = 1};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control_{};
  msghdr message_{
      .msg_iov = &data_, .msg_iovlen = 1, .msg_control = control_.data(), .msg_controllen = control_.size()};
};

}  // namespace picket::posix
