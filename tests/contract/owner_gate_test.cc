// OwnerGate on real sockets. Other accounts need root, and are the subject of fault_dev_access.
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "common/env/posix/posix_env.h"

namespace picket {
namespace {

struct GatedConnection {
  posix::UniqueFd client;
  posix::UniqueFd accepted;
};

GatedConnection ConnectOverLoopback() {
  const posix::UniqueFd listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  posix::UniqueFd client(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  auto* const any = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const bool connected = listener && client && ::bind(listener.get(), any, size) == 0 &&
                         ::listen(listener.get(), 1) == 0 && ::getsockname(listener.get(), any, &size) == 0 &&
                         ::connect(client.get(), any, size) == 0;
  if (!connected) return {};
  return {std::move(client), posix::UniqueFd(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC))};
}

TEST(OwnerGateTest, AdmitsOnlyAPeerThatItCanIdentify) {
  PosixEnv env(PosixOptions{.owner_only = true});
  GatedConnection open = ConnectOverLoopback();
  GatedConnection closed = ConnectOverLoopback();
  ASSERT_TRUE(open.accepted && closed.accepted);
  closed.client = posix::UniqueFd();
  EXPECT_TRUE(env.tcp().gate().Admit(std::move(open.accepted)));
  EXPECT_FALSE(env.tcp().gate().Admit(std::move(closed.accepted)));
}

}  // namespace
}  // namespace picket
