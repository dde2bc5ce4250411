// How `picket umount` learns whether everything was written: an abstract Unix socket named after the mount's device.
//
// Each byte from a client asks whether the kernel still has the mount, and the answer is the line "mounted" or
// "stopping", after which the client asks again. When the mount has stopped, it sends one line for each loss, and then
// "finished". Only the mount's user and root may connect. The socket is not a file of the mount, so it answers even
// when the cluster does not.
#pragma once

#include <functional>
#include <list>
#include <string>
#include <vector>

#include "common/env/posix/fd.h"
#include "common/env/posix/posix_env.h"

namespace picket::fuse {

// Binds an abstract socket, which is free again when the process ends. Empty if another process has the name.
posix::UniqueFd ClaimName(const std::string& name);

class ControlServer {
 public:
  static constexpr size_t kMaxClients = 64;

  ControlServer(PosixEnv& env, std::function<bool()> mounted)
      : env_(env), mounted_(std::move(mounted)), listener_(env.io()) {}

  // `device`: "MAJOR:MINOR". False if the name is taken.
  bool Listen(const std::string& device);
  // Frees the name, since the kernel gives the device number to the next mount. Clients stay connected.
  void StopListening();
  void Finish(const std::vector<std::string>& losses);

 private:
  using Clients = std::list<asio::posix::stream_descriptor>;
  void AwaitClients();
  void AcceptAll();
  void AwaitQuestion(Clients::iterator client);

  PosixEnv& env_;
  const std::function<bool()> mounted_;
  asio::posix::stream_descriptor listener_;
  Clients clients_;
};

class ControlClient {
 public:
  enum class State : uint8_t { kMounted, kStopping, kFinished, kDied, kSilent };

  // Connects, if a process of `owner` listens for that device.
  ControlClient(const std::string& device, uid_t owner);
  bool connected() const { return static_cast<bool>(socket_); }
  // Not connected, because the process has not accepted the earlier connections.
  bool backlog_full() const { return backlog_full_; }
  // Blocks until the mount answers, but for at most `timeout`.
  State Ask(Nanos timeout);
  // Asks for as long as the answer is kStopping.
  State AwaitEnd(Nanos timeout);
  // After kFinished.
  const std::vector<std::string>& losses() const { return losses_; }

 private:
  bool AwaitInput(Nanos timeout) const;

  posix::UniqueFd socket_;
  bool backlog_full_;
  int unanswered_ = 0;  // a late answer to an earlier question is out of date
  bool finished_ = false;
  std::string received_;
  std::vector<std::string> losses_;
};

}  // namespace picket::fuse
