#include "client/cli/launch/ports.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "client/cli/engine/copy/local_file.h"

namespace picket::cli::dev {
namespace {

constexpr uint16_t kFirstPort = 10000;
constexpr uint16_t kLastPort = 32000;  // Linux takes outgoing ports from 32768 on
constexpr int kTries = 1000;
constexpr size_t kMaxResponseBytes = 1 << 20;
constexpr auto kLetGoTime = std::chrono::seconds(3);
constexpr auto kHttpTimeout = std::chrono::seconds(1);
// A new active master delays /metrics by up to MasterMetrics::kCensusPatience, while it counts its chunks.
constexpr auto kMetricsTimeout = std::chrono::seconds(10);

sockaddr_in Loopback(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

// Until this process ends, no other `picket dev` chooses the port: its server needs a moment before it listens.
bool Reserve(uint16_t port) {
  static std::vector<LocalFd> reservations;
  LocalFd fd(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  ("picket-dev-port-" + std::to_string(port)).copy(address.sun_path + 1, sizeof address.sun_path - 1);  // abstract
  if (bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) return errno != EADDRINUSE;
  reservations.push_back(std::move(fd));
  return true;
}

// Empty if it cannot connect.
LocalFd ConnectToPort(uint16_t http_port, std::chrono::seconds timeout) {
  LocalFd fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!fd) return fd;
  const timeval patience{.tv_sec = timeout.count(), .tv_usec = 0};
  for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO}) setsockopt(fd.get(), SOL_SOCKET, option, &patience, sizeof patience);
  const sockaddr_in address = Loopback(http_port);
  if (connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) return LocalFd();
  return fd;
}

std::string ExchangeHttp(const LocalFd& fd, const std::string& request, const std::string& identity) {
  if (!fd) return "";
  std::unique_ptr<SSL, decltype(&SSL_free)> tls(nullptr, SSL_free);
  if (!identity.empty()) {
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
    if (context) tls.reset(SSL_new(context.get()));
    if (!tls || SSL_use_certificate_chain_file(tls.get(), identity.c_str()) != 1 ||
        SSL_use_PrivateKey_file(tls.get(), identity.c_str(), SSL_FILETYPE_PEM) != 1 ||
        SSL_set_fd(tls.get(), fd.get()) != 1 || SSL_connect(tls.get()) != 1) {
      return "";
    }
  }
  const ssize_t sent = tls ? SSL_write(tls.get(), request.data(), static_cast<int>(request.size()))
                           : send(fd.get(), request.data(), request.size(), MSG_NOSIGNAL);
  if (sent != std::ssize(request)) return "";
  std::string response;
  std::array<char, 4096> piece{};
  while (response.size() < kMaxResponseBytes) {
    const ssize_t received = tls ? SSL_read(tls.get(), piece.data(), static_cast<int>(piece.size()))
                                 : recv(fd.get(), piece.data(), piece.size(), 0);
    if (received <= 0) break;
    response.append(piece.data(), static_cast<size_t>(received));
  }
  return response;
}

}  // namespace

bool IsPortFree(uint16_t port) {
  const LocalFd fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!fd) return false;
  const int on = 1;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const sockaddr_in address = Loopback(port);
  return bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 && listen(fd.get(), 1) == 0;
}

bool IsPortFreeSoon(uint16_t port) {
  const auto end = std::chrono::steady_clock::now() + kLetGoTime;
  while (!IsPortFree(port)) {
    if (std::chrono::steady_clock::now() >= end) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return true;
}

bool IsListening(uint16_t port) { return static_cast<bool>(ConnectToPort(port, kHttpTimeout)); }

DevResult<uint16_t> ChoosePort(const std::set<uint16_t>& taken) {
  // At random: two clusters that are started at the same moment hardly ever meet.
  std::random_device device;
  std::uniform_int_distribution<int> any(kFirstPort, kLastPort);
  for (int i = 0; i < kTries; ++i) {
    const auto port = static_cast<uint16_t>(any(device));
    if (!taken.contains(port) && Reserve(port) && IsPortFree(port)) return port;
  }
  return DevFail(kExitUnavailable, "127.0.0.1", "no free port was found between 10000 and 32000");
}

std::string HttpGet(uint16_t http_port, std::string_view path, const std::string& identity) {
  return HttpGetOn(ConnectToPort(http_port, kHttpTimeout), path, identity);
}

std::string GetMetrics(uint16_t http_port) { return HttpGetOn(ConnectToPort(http_port, kMetricsTimeout), "/metrics"); }

std::string HttpGetOn(const LocalFd& fd, std::string_view path, const std::string& identity) {
  const std::string request = "GET " + std::string(path) + " HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n";
  return ExchangeHttp(fd, request, identity);
}

std::string HttpPost(uint16_t http_port, std::string_view path, const std::string& body, const std::string& identity) {
  const std::string request = "POST " + std::string(path) + " HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n" +
                              "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
  return ExchangeHttp(ConnectToPort(http_port, kHttpTimeout), request, identity);
}

bool IsHealthy(uint16_t http_port, std::string_view path, const std::string& identity) {
  return HttpGet(http_port, path, identity).starts_with("HTTP/1.1 200");
}

}  // namespace picket::cli::dev
