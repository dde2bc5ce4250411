#include "common/env/posix/net/resolver.h"

#include <netdb.h>

#include <algorithm>
#include <boost/asio/ip/tcp.hpp>
#include <cstring>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>

#include "common/env/posix/process/fork_gate.h"
#include "common/env/posix/thread.h"
#include "common/env/sync.h"

// Leaves out macros such as DELETE and STATUS, which would replace names of the protocol in a combined translation
// unit.
#define _ARPA_NAMESER_COMPAT_  // NOLINT(bugprone-reserved-identifier)
#include <resolv.h>

namespace picket::posix {
namespace {

std::unexpected<Error> LookUpFailed(const std::string& host, const std::string& why) {
  return Fail(Code::kUnavailable, "cannot look up \"" + host + "\": " + why);
}

std::optional<asio::ip::address> LiteralAddress(const std::string& host) {
  boost::system::error_code ec;
  const auto address = asio::ip::make_address(host, ec);
  return ec ? std::nullopt : std::optional(address);
}

}  // namespace

Result<IpAddresses> LookUpHost(const std::string& host) {
  if (const auto literal = LiteralAddress(host)) return IpAddresses{*literal};
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  int status = 0;
  do {
    status = ::getaddrinfo(host.c_str(), nullptr, &hints, &found);
  } while (status == EAI_SYSTEM && errno == EINTR);
  if (const int cause = errno; status == EAI_SYSTEM) {
    auto failed = LookUpFailed(host, std::generic_category().message(cause));
    failed.error().os_error = cause;
    return failed;
  }
  if (status != 0) return LookUpFailed(host, ::gai_strerror(status));
  IpAddresses addresses;
  for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
    asio::ip::tcp::endpoint endpoint;
    if (entry->ai_addrlen > endpoint.capacity()) continue;
    std::memcpy(endpoint.data(), entry->ai_addr, entry->ai_addrlen);
    if (std::ranges::find(addresses, endpoint.address()) == addresses.end()) addresses.push_back(endpoint.address());
  }
  ::freeaddrinfo(found);
  if (addresses.empty()) return LookUpFailed(host, "the name has no address");
  return addresses;
}

Result<IpAddresses> LookUpHostQuickly(const std::string& host) {
  if (res_init() != 0 || _res.nscount < 2) return LookUpHost(host);
  const int timeout_seconds = std::exchange(_res.retrans, 1);
  const int attempts = std::exchange(_res.retry, 1);
  auto found = LookUpHost(host);
  _res.retrans = timeout_seconds;
  _res.retry = attempts;
  return found ? found : LookUpHost(host);
}

struct Resolver::Query {
  explicit Query(Env& env) : begun(env.Now()), finished(env) {}
  const Mono begun;
  Signal finished;
  std::optional<Result<IpAddresses>> result;
};

// How threads reach the loop, for as long as it exists.
struct Resolver::Mailbox {
  std::mutex mutex;
  Loop* loop = nullptr;
};

Resolver::Resolver(Env& env, Loop& loop, LookUp look_up)
    : env_(env), look_up_(std::move(look_up)), mailbox_(std::make_shared<Mailbox>()) {
  mailbox_->loop = &loop;
}

Resolver::~Resolver() {
  const std::lock_guard lock(mailbox_->mutex);
  mailbox_->loop = nullptr;
}

Task<Result<IpAddresses>> Resolver::Resolve(std::string host, Mono deadline) {
  if (const auto literal = LiteralAddress(host)) co_return IpAddresses{*literal};
  std::shared_ptr<Query> query = queries_[host];
  if (!query) {
    query = queries_[host] = std::make_shared<Query>(env_);
    queued_.push_back(host);
    StartQueued();
  }
  Nanos wait = deadline - env_.Now();
  if (last_good_.contains(host)) wait = std::min<Nanos>(wait / 2, query->begun + kWaitForFresh - env_.Now());
  if (!query->result && wait > 0ns) co_await query->finished.WaitFor(wait);
  if (const auto known = last_good_.find(host); known != last_good_.end()) co_return known->second;
  if (query->result) co_return *query->result;
  co_return Fail(Code::kDeadlineExceeded, "looking up \"" + host + "\" took too long; check the name service");
}

void Resolver::StartQueued() {
  while (!queued_.empty() && threads_ < kMaxThreads) {
    const std::string host = std::move(queued_.front());
    queued_.pop_front();
    auto run = [this, host, mailbox = mailbox_, look_up = look_up_] {
      auto result = [&] {
        const ForkGate::LookUp looking_up;
        return look_up(host);
      }();
      const std::lock_guard lock(mailbox->mutex);
      if (mailbox->loop == nullptr) return;
      mailbox->loop->Post([this, host, mailbox, result = std::move(result)]() mutable {
        if (mailbox->loop == nullptr) return;
        --threads_;
        Finish(host, std::move(result));
        StartQueued();
      });
    };
    try {
      StartThread(std::move(run), "picket-resolve").detach();
      ++threads_;
    } catch (const std::system_error& e) {
      Finish(host, LookUpFailed(host, "cannot start a thread: " + e.code().message()));
    }
  }
}

void Resolver::Finish(const std::string& host, Result<IpAddresses> result) {
  const std::shared_ptr<Query> query = std::move(queries_.extract(host).mapped());
  if (result) {
    if (last_good_.size() >= kMaxRemembered && !last_good_.contains(host)) last_good_.erase(last_good_.begin());
    last_good_[host] = *result;
  }
  query->result = std::move(result);
  query->finished.NotifyAll();
}

}  // namespace picket::posix
