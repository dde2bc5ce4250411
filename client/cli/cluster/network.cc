#include "client/cli/cluster/network.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <set>

#include "client/cli/launch/ports.h"

namespace picket::cli::setup {
namespace {

constexpr timeval kProbeTimeout = {.tv_sec = 5, .tv_usec = 0};

using AddressInfo = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

DevResult<AddressInfo> LookUp(const Endpoint& at) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = getaddrinfo(at.host.c_str(), std::to_string(at.port).c_str(), &hints, &found);
  if (error == 0) return AddressInfo(found, freeaddrinfo);
  return DevFail(kExitUnavailable, at.host,
                 fmt::format("cannot be resolved: {}; check the name, or use an IP address", gai_strerror(error)));
}

std::string IpText(const sockaddr* address) {
  std::array<char, NI_MAXHOST> text{};
  const socklen_t size = address->sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
  getnameinfo(address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
  return text.data();
}

DevResult<LocalFd> ConnectTo(const Endpoint& at) {
  PICKET_ASSIGN(found, LookUp(at));
  int error = 0;
  for (const addrinfo* one = found.get(); one != nullptr; one = one->ai_next) {
    LocalFd fd(socket(one->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (fd) {
      for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO}) {
        setsockopt(fd.get(), SOL_SOCKET, option, &kProbeTimeout, sizeof kProbeTimeout);
      }
      if (connect(fd.get(), one->ai_addr, one->ai_addrlen) == 0) return fd;
    }
    error = errno == EINPROGRESS ? ETIMEDOUT : errno;
  }
  return DevFail(kExitUnavailable, at.ToString(),
                 fmt::format("cannot be reached: {}; check that its server runs and that no firewall blocks the port",
                             strerror(error)));
}

}  // namespace

DevResult<std::string> OnlyAddress() {
  ifaddrs* interfaces = nullptr;
  if (getifaddrs(&interfaces) != 0) return FailWith(LocalError(errno, "the network interfaces"));
  std::set<std::string> found;
  for (const int family : {AF_INET, AF_INET6}) {
    for (const ifaddrs* one = interfaces; one != nullptr; one = one->ifa_next) {
      if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != family) continue;
      if ((one->ifa_flags & (IFF_RUNNING | IFF_LOOPBACK)) != IFF_RUNNING) continue;
      const std::string ip = IpText(one->ifa_addr);
      if (!ip.starts_with("fe80:") && !ip.starts_with("169.254.")) found.insert(ip);
    }
    if (!found.empty()) break;
  }
  freeifaddrs(interfaces);
  if (found.size() == 1) return *found.begin();
  return DevFail(kExitUsage, "",
                 fmt::format("this machine has {}{}; choose the cluster's address with --address",
                             found.empty() ? "only loopback addresses" : "the addresses ", fmt::join(found, ", ")));
}

DevResult<std::string> AddressTowards(const MasterList& masters) {
  DevResult<LocalFd> connection;
  for (const Endpoint& at : masters.all()) {
    connection = ConnectTo(at);
    if (connection) break;
  }
  if (!connection) return std::unexpected(connection.error());
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  auto* const own = reinterpret_cast<sockaddr*>(&storage);
  if (getsockname(connection->get(), own, &size) != 0) return FailWith(LocalError(errno, "this machine's address"));
  return IpText(own);
}

DevResult<std::string> OwnIpOf(const std::string& host) {
  PICKET_ASSIGN(found, LookUp({host, 0}));
  std::string own;
  for (const addrinfo* one = found.get(); one != nullptr; one = one->ai_next) {
    const std::string ip = IpText(one->ai_addr);
    if (ip == "0.0.0.0" || ip == "::" || TryToListen({ip, 0}) != 0) continue;
    // A broadcast address can be bound too. This sends nothing.
    const LocalFd probe(socket(one->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (probe && connect(probe.get(), one->ai_addr, one->ai_addrlen) != 0 && errno == EACCES) continue;
    if (own.empty() || IsLoopbackHost(own)) own = ip;
  }
  if (own.empty()) return DevFail(kExitUsage, host, "is not an address of this machine; correct --address");
  return own;
}

bool IsLoopbackHost(const std::string& host) {
  return host == "localhost" || host == "::1" || host.starts_with("127.");
}

int TryToListen(const Endpoint& at) {
  const auto found = LookUp(at);
  if (!found) return EADDRNOTAVAIL;
  const addrinfo& address = **found;
  const LocalFd fd(socket(address.ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!fd) return errno;
  const int on = 1;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  return bind(fd.get(), address.ai_addr, address.ai_addrlen) == 0 ? 0 : errno;
}

DevResult<> CheckReachable(const Endpoint& at) {
  PICKET_TRY(ConnectTo(at));
  return {};
}

DevResult<> CheckHealthz(const Endpoint& at) {
  PICKET_ASSIGN(connection, ConnectTo(at));
  if (dev::HttpGetOn(connection, "/healthz").starts_with("HTTP/1.1 200")) return {};
  return DevFail(kExitUnavailable, "", fmt::format("http://{}/healthz reports that it is not healthy", at.ToString()));
}

DevResult<> CheckEtcdServes(const Endpoint& at, const std::string& identity) {
  PICKET_ASSIGN(connection, ConnectTo(at));
  if (dev::HttpGetOn(connection, "/health", identity).starts_with("HTTP/1.1 200")) return {};
  return DevFail(kExitUnavailable, "", fmt::format("it listens at {}, but does not serve", at.ToString()));
}

}  // namespace picket::cli::setup
