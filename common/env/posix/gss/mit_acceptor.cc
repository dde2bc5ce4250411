#include "common/env/posix/gss/mit_acceptor.h"

#include <fcntl.h>

#include <algorithm>

#include "common/env/posix/fd.h"
#include "common/env/posix/process/resource_limits.h"

namespace picket::posix {
namespace {

constexpr size_t kMaxGssThreads = 4;
constexpr size_t kMaxGssBytesOnLoop = 4096;  // costs about as much as the switch to a worker

size_t GssThreads() { return std::clamp<size_t>(UsableCores() / 2, 1, kMaxGssThreads); }

}  // namespace

class MitAcceptor::Context final : public GssContext {
 public:
  Context(MitAcceptor& owner, Service service, std::string address)
      : owner_(owner), service_(service), address_(std::move(address)) {}

  Task<Result<GssClient>> Accept(std::string token) override {
    auto accept = [mit = mit_, settings = &owner_.settings_, service = service_, token = std::move(token)]() mutable {
      return mit->Accept(*settings, service, std::move(token));
    };
    return owner_.AcceptInTurn(address_, std::move(accept));
  }
  Task<Result<std::string>> Wrap(std::string message, bool encrypt) override {
    return Apply(&MitContext::Wrap, std::move(message), encrypt);
  }
  Task<Result<std::string>> Unwrap(std::string token, bool must_be_encrypted) override {
    return Apply(&MitContext::Unwrap, std::move(token), must_be_encrypted);
  }

 private:
  using Transform = Result<std::string> (MitContext::*)(std::string, bool);

  Task<Result<std::string>> Apply(Transform transform, std::string input, bool encrypted) {
    const bool small = input.size() <= kMaxGssBytesOnLoop;
    auto work = [mit = mit_, transform, input = std::move(input), encrypted]() mutable {
      return (*mit.*transform)(std::move(input), encrypted);
    };
    if (small) co_return work();
    co_return co_await owner_.message_workers_.Run<Result<std::string>>(std::move(work));
  }

  MitAcceptor& owner_;
  const Service service_;
  const std::string address_;
  const std::shared_ptr<MitContext> mit_ = std::make_shared<MitContext>();  // a worker may outlive the connection
};

MitAcceptor::MitAcceptor(Env& env, Loop& loop, GssSettings settings)
    : env_(env),
      settings_(std::move(settings)),
      ticket_workers_(env, loop, "picket-krb", GssThreads()),
      message_workers_(env, loop, "picket-krb-wrap", GssThreads()) {}

Status MitAcceptor::CheckReplayCache() const {
  const UniqueFd file(::open(settings_.replay_cache.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (file) return {};
  return Fail(ErrnoError(errno, "open the Kerberos replay cache", settings_.replay_cache)
                  .WithNextStep("let the server's user write to it and its directory"));
}

std::unique_ptr<GssContext> MitAcceptor::NewContext(Service service, const std::string& address) {
  return std::make_unique<Context>(*this, service, address);
}

Task<Result<GssClient>> MitAcceptor::AcceptInTurn(std::string address,
                                                  std::move_only_function<Result<GssClient>()> accept) {
  const auto known = turns_.find(address);
  if (waiting_tickets_ >= kMaxWaitingTickets ||
      (known != turns_.end() && known->second.waiting() >= kMaxWaitingTicketsPerAddress)) {
    co_return Fail(
        Error(Code::kUnavailable, "too many Kerberos tickets are waiting to be checked").WithNextStep("try again"));
  }
  ++waiting_tickets_;
  FifoLock::Ticket turn = turns_.try_emplace(address, env_).first->second.Enqueue();
  co_await turn.Wait();
  auto client = co_await ticket_workers_.Run<Result<GssClient>>(std::move(accept));
  --waiting_tickets_;
  turn.Release();
  if (turns_.at(address).waiting() == 0) turns_.erase(address);
  const bool usable = client || client.error().code != Code::kUnavailable;
  if (std::exchange(keytab_usable_, usable) && !usable) env_.Log(LogLevel::kError, client.error().ToString());
  co_return client;
}

}  // namespace picket::posix
