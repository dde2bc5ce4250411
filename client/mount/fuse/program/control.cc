#include "client/mount/fuse/program/control.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>

#include "common/base/printable.h"

namespace picket::fuse {
namespace {

constexpr std::string_view kLossPrefix = "lost ";
constexpr Nanos kAskPeriod = 1s;
constexpr size_t kMaxReportBytes = 32 << 10;  // fits a socket's buffer, so sending it never waits

// `call` is bind or connect.
posix::UniqueFd AbstractSocket(const std::string& name, int (*call)(int, const sockaddr*, socklen_t)) {
  sockaddr_un address{.sun_family = AF_UNIX};
  const size_t length = ("picket-mount/" + name).copy(address.sun_path + 1, sizeof address.sun_path - 1);
  posix::UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + length);
  if (fd && call(fd.get(), reinterpret_cast<const sockaddr*>(&address), size) != 0) return {};
  return fd;
}

bool PeerIsRootOr(uid_t user, int fd) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && (peer.uid == 0 || peer.uid == user);
}

void SendText(int fd, std::string_view text) { ::send(fd, text.data(), text.size(), MSG_NOSIGNAL | MSG_DONTWAIT); }

}  // namespace

posix::UniqueFd ClaimName(const std::string& name) { return AbstractSocket(name, ::bind); }

bool ControlServer::Listen(const std::string& device) {
  posix::UniqueFd fd = ClaimName(device);
  if (!fd || ::listen(fd.get(), kMaxClients) != 0) return false;
  listener_.assign(fd.release());
  AwaitClients();
  return true;
}

void ControlServer::StopListening() {
  if (!listener_.is_open()) return;
  AcceptAll();
  listener_.close();
}

void ControlServer::AwaitClients() {
  listener_.async_wait(asio::posix::descriptor_base::wait_read, [this](const boost::system::error_code& error) {
    if (error || !listener_.is_open()) return;
    AcceptAll();
    AwaitClients();
  });
}

void ControlServer::AcceptAll() {
  for (size_t left = kMaxClients; left > 0; --left) {
    posix::UniqueFd fd(::accept4(listener_.native_handle(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (!fd) return;
    if (clients_.size() >= kMaxClients || !PeerIsRootOr(::getuid(), fd.get())) continue;
    AwaitQuestion(clients_.emplace(clients_.end(), env_.io(), fd.release()));
  }
}

void ControlServer::AwaitQuestion(Clients::iterator client) {
  client->async_wait(asio::posix::descriptor_base::wait_read, [this, client](const boost::system::error_code& error) {
    if (error) return;
    char question = 0;
    const ssize_t got = ::read(client->native_handle(), &question, 1);
    if (got == 0 || (got < 0 && errno != EAGAIN)) return static_cast<void>(clients_.erase(client));
    if (got > 0) SendText(client->native_handle(), mounted_() ? "mounted\n" : "stopping\n");
    AwaitQuestion(client);
  });
}

void ControlServer::Finish(const std::vector<std::string>& losses) {
  std::string report;
  size_t listed = 0;
  while (listed < losses.size() && report.size() < kMaxReportBytes) {
    report += fmt::format("{}{}\n", kLossPrefix, Printable(Abbreviated(losses[listed++], 2048)));
  }
  if (listed < losses.size()) {
    report += fmt::format("{}{} more files; the mount's log names them\n", kLossPrefix, losses.size() - listed);
  }
  report += "finished\n";
  for (auto& client : clients_) SendText(client.native_handle(), report);
}

ControlClient::ControlClient(const std::string& device, uid_t owner)
    : socket_(AbstractSocket(device, ::connect)), backlog_full_(!socket_ && errno == EAGAIN) {
  if (socket_ && !PeerIsRootOr(owner, socket_.get())) socket_ = {};
}

bool ControlClient::AwaitInput(Nanos timeout) const {
  pollfd readable{.fd = socket_.get(), .events = POLLIN};
  return posix::RetryOnEintr([&] { return ::poll(&readable, 1, static_cast<int>(timeout / 1ms)); }) != 0;
}

ControlClient::State ControlClient::AwaitEnd(Nanos timeout) {
  while (true) {
    if (const State state = Ask(timeout); state != State::kStopping) return state;
    if (received_.empty()) AwaitInput(kAskPeriod);
  }
}

ControlClient::State ControlClient::Ask(Nanos timeout) {
  if (finished_) return State::kFinished;
  SendText(socket_.get(), "?");
  ++unanswered_;
  while (true) {
    for (size_t end = received_.find('\n'); end != std::string::npos; end = received_.find('\n')) {
      const std::string line = received_.substr(0, end);
      received_.erase(0, end + 1);
      if ((line == "mounted" || line == "stopping") && --unanswered_ == 0) {
        return line == "mounted" ? State::kMounted : State::kStopping;
      }
      finished_ = line == "finished";
      if (finished_) return State::kFinished;
      if (line.starts_with(kLossPrefix)) losses_.push_back(line.substr(kLossPrefix.size()));
    }
    if (!AwaitInput(timeout)) return State::kSilent;
    std::array<char, 4096> piece;
    const ssize_t got = ::read(socket_.get(), piece.data(), piece.size());
    if (got <= 0) return State::kDied;
    received_.append(piece.data(), static_cast<size_t>(got));
  }
}

}  // namespace picket::fuse
