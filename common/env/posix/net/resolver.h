// Host name look-ups that do not wait for each other.
//
// getaddrinfo(3) blocks and cannot be cancelled, so each name gets a detached thread. Callers that ask for the same
// name share one look-up, and a look-up that never returns delays neither other names nor the end of the process.
// While the name service is slow or fails, a name keeps the addresses that it last had.
#pragma once

#include <boost/asio/ip/address.hpp>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/posix/loop.h"

namespace picket::posix {

using IpAddresses = std::vector<asio::ip::address>;

// The distinct addresses of a name or literal, at least one, in the system's order. Blocks. kUnavailable.
Result<IpAddresses> LookUpHost(const std::string& host);
// The same, but a silent name server is first given one second instead of the usual five, which is longer than most
// callers wait for a connection. Changes the resolver settings of the calling thread.
Result<IpAddresses> LookUpHostQuickly(const std::string& host);

class Resolver {
 public:
  using LookUp = std::function<Result<IpAddresses>(const std::string& host)>;

  // Further names wait for a free thread.
  static constexpr size_t kMaxThreads = 64;
  static constexpr size_t kMaxRemembered = 16384;
  // A look-up that takes longer goes on in the background, if the name has had addresses before.
  static constexpr Nanos kWaitForFresh = 200ms;

  // `look_up` is copied to the threads, which may outlive this object.
  Resolver(Env& env, Loop& loop, LookUp look_up = LookUpHostQuickly);
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  // As LookUpHost, or kDeadlineExceeded. A literal address needs no thread.
  Task<Result<IpAddresses>> Resolve(std::string host, Mono deadline);

 private:
  struct Query;
  struct Mailbox;
  void StartQueued();
  void Finish(const std::string& host, Result<IpAddresses> result);

  Env& env_;
  const LookUp look_up_;
  const std::shared_ptr<Mailbox> mailbox_;
  std::map<std::string, std::shared_ptr<Query>> queries_;  // running or queued
  std::deque<std::string> queued_;
  std::map<std::string, IpAddresses> last_good_;
  size_t threads_ = 0;
};

}  // namespace picket::posix
