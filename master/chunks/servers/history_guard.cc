#include "master/chunks/servers/history_guard.h"

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "common/rpc/client.h"
#include "common/rpc/methods.h"

namespace picket {
namespace {

constexpr size_t kServersAskedAtOnce = 8;
constexpr Nanos kMarkQueryPeriod = 2s;
constexpr Nanos kMarkQueryTimeout = 2s;
constexpr Nanos kFirstMarkPatience = 500ms;  // a master must start even if every chunkserver hangs

}  // namespace

Task<> HistoryGuard::Start() {
  if (PICKET_MUTANT(ask_servers)) co_return;
  Tick();
  if (!known_.all().empty()) (void)co_await responded_.WaitFor(kFirstMarkPatience);
}

void HistoryGuard::Tick() {
  if (auto absent = NextAbsent(); !absent.empty()) env_.Spawn(AskAll(std::move(absent)));
  env_.At(env_.Now() + kMarkQueryPeriod, [this] { Tick(); });
}

Task<> HistoryGuard::AskAll(std::vector<Contact> contacts) {
  std::vector<Task<Status>> calls;
  calls.reserve(contacts.size());
  for (Contact& contact : contacts) calls.push_back(Ask(std::move(contact)));
  (void)co_await AllSucceed(&env_, std::move(calls));
  responded_.NotifyAll();
}

// Goes round all known servers.
std::vector<HistoryGuard::Contact> HistoryGuard::NextAbsent() {
  std::vector<Contact> absent;
  const auto& known = known_.all();
  auto it = known.upper_bound(last_asked_);
  for (size_t left = known.size(); left > 0 && absent.size() < kServersAskedAtOnce; --left, ++it) {
    if (it == known.end()) it = known.begin();
    last_asked_ = it->first;
    const Server* const server = servers_.Find(it->first);
    if (server != nullptr && servers_.LivenessOf(*server) == Liveness::kLive) continue;
    absent.push_back({it->first, Endpoint(it->second.hop().host(), static_cast<uint16_t>(it->second.hop().port()))});
  }
  return absent;
}

Task<Result<proto::HelloResponse>> HistoryGuard::Hello(Contact contact) const {
  Channel channel(env_, contact.at);
  auto hello = co_await channel.Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), kMarkQueryTimeout);
  if (hello && hello->server() != contact.server.value) co_return Fail(Code::kNotFound, "another server is there");
  co_return hello;
}

Task<Status> HistoryGuard::Ask(Contact contact) {
  const auto hello = co_await Hello(contact);
  if (!hello) co_return Fail(hello.error());
  // Other marks are left to the registration. So a backup can be restored and examined beside the running cluster.
  if (hello->timeline() > store_.activations().back().timeline()) {
    SeenMark mark{Epoch{hello->epoch().number(), hello->epoch().nonce()}, 0, hello->timeline()};
    const auto seen = marks_.find(contact.server);
    if (seen == marks_.end() || seen->second.epoch != mark.epoch) std::ignore = Judge(contact.server, contact.at, mark);
  }
  responded_.NotifyAll();
  co_return Status();
}

Status HistoryGuard::Judge(ServerId server, const Endpoint& at, const SeenMark& mark) {
  Status judged = JudgeHistory(store_.activations(), store_.durable_revision(), mark);
  // Forgotten servers may have filled the table, and an adoption must get above every mark that was refused.
  const size_t limit = judged ? ServerTable::kMaxServers : 2 * ServerTable::kMaxServers;
  if (marks_.contains(server) || marks_.size() < limit) marks_[server] = mark;
  // A server that missed the restore fits the replaced history, and must not settle here.
  if (judged || PICKET_MUTANT(history)) return replaced_ ? Fail(*replaced_) : Status();
  if (mark.timeline > store_.activations().back().timeline()) {
    judged = Fail(Error(Code::kHistoryLost,
                        fmt::format("a restore or an adoption has replaced this master's metadata: chunkserver {} "
                                    "follows a later timeline, in epoch {}",
                                    ToString(server), mark.epoch.number))
                      .WithTokens(mark.epoch.number, store_.epoch().number)
                      .WithNextStep("stop this master and use the restored one; to continue with this master's "
                                    "metadata instead, stop the other and see 'picket admin adopt --dry-run'"));
    replaced_ = judged.error();
    if (witnesses_.contains(server) || witnesses_.size() < kServersAskedAtOnce) witnesses_[server] = at;
  }
  PICKET_LOG(env_, kError, "chunkserver {} at {}: {}; granting, creating and deleting stop", ToString(server),
             at.ToString(), judged.error().ToString());
  serving_.HistoryLost(judged.error());
  return judged;
}

Status HistoryGuard::Admit(proto::Method method) const {
  if (!replaced_ || MethodRule::Of(method).Has(MethodRule::kOnReplaced) || PICKET_MUTANT(replaced_reads)) return {};
  return Fail(*replaced_);
}

Task<Status> HistoryGuard::CheckSuccessorStopped() const {
  if (witnesses_.empty() || PICKET_MUTANT(successor_stopped)) co_return Status();
  std::vector<Task<Result<proto::HelloResponse>>> calls;
  calls.reserve(witnesses_.size());
  for (const auto& [server, at] : witnesses_) calls.push_back(Hello({server, at}));
  const auto hellos = co_await WhenAll(&env_, std::move(calls));
  for (const auto& hello : hellos) {
    if (!hello || hello->members().empty()) continue;
    co_return Fail(Error(Code::kHistoryLost, fmt::format("the master at {} has replaced this one and is running",
                                                         Printable(Abbreviated(hello->members(0)))))
                       .WithNextStep("use that master; to give up its changes and return to this one, stop it first"));
  }
  co_return Status();
}

}  // namespace picket
