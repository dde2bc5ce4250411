#include "master/chunks/servers/history_guard.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "common/rpc/client.h"
#include "common/rpc/methods.h"

namespace picket {
namespace {

constexpr size_t kServersAskedAtOnce = 8;
constexpr Nanos kMarkQueryPeriod = 2s;
constexpr Nanos kDoubtQueryPeriod = 1s;
constexpr Nanos kTickLateAfterPause = 1s;
constexpr uint32_t kUnconfirmedRetryMs = 100;
constexpr Nanos kMarkQueryTimeout = 2s;
constexpr Nanos kFirstMarkPatience = 500ms;  // a master must start even if every chunkserver hangs

}  // namespace

Task<> HistoryGuard::Start() {
  if (PICKET_MUTANT(ask_servers)) co_return;
  Tick(env_.Now());
  if (!known_.all().empty()) co_await AwaitResponses();
}

void HistoryGuard::Tick(Mono due) {
  if (env_.Now() - due > kTickLateAfterPause) serving_.confirmation().Pause();
  const bool in_doubt = InDoubt();
  if (auto contacts = NextToAsk(in_doubt); !contacts.empty()) env_.Spawn(AskAll(std::move(contacts)));
  // The lease must not run out between two rounds.
  const bool soon = in_doubt || serving_.confirmation().InDoubt(env_.Now() + kMarkQueryPeriod);
  const Mono next = env_.Now() + (soon && serving_.Check() ? kDoubtQueryPeriod : kMarkQueryPeriod);
  env_.At(next, [this, next] { Tick(next); });
}

bool HistoryGuard::InDoubt() const {
  return serving_.confirmation().InDoubt(env_.Now()) && !known_.recorded().empty() && serving_.Check();
}

Task<> HistoryGuard::AwaitResponses() {
  if (!patient_until_) patient_until_ = env_.Now() + kFirstMarkPatience;
  while (InDoubt() && patient_until_ && env_.Now() < *patient_until_) {
    (void)co_await responded_.WaitFor(*patient_until_ - env_.Now());
  }
}

std::optional<Task<>> HistoryGuard::PendingConfirmation() {
  if (!InDoubt() || (patient_until_ && env_.Now() >= *patient_until_)) return std::nullopt;
  return AwaitResponses();
}

Task<> HistoryGuard::AskAll(std::vector<Contact> contacts) {
  const Mono asked = env_.Now();
  const bool in_doubt = InDoubt();  // then live servers are among them
  std::vector<Task<bool>> calls;
  calls.reserve(contacts.size());
  for (Contact& contact : contacts) calls.push_back(Ask(std::move(contact)));
  const std::vector<bool> stopped = co_await WhenAll(&env_, std::move(calls));
  if (in_doubt && std::ranges::count(stopped, false) == 0) serving_.confirmation().AllStopped(asked);
  if (in_doubt && InDoubt()) patient_until_ = env_.Now();
  responded_.NotifyAll();
}

// Goes round all known servers.
std::vector<HistoryGuard::Contact> HistoryGuard::NextToAsk(bool also_live) {
  std::vector<Contact> contacts;
  const auto& known = known_.all();
  auto it = known.upper_bound(last_asked_);
  for (size_t left = known.size(); left > 0 && contacts.size() < kServersAskedAtOnce; --left, ++it) {
    if (it == known.end()) it = known.begin();
    last_asked_ = it->first;
    const Server* const server = servers_.Find(it->first);
    if (!also_live && server != nullptr && servers_.LivenessOf(*server) == Liveness::kLive) continue;
    contacts.push_back({it->first, Endpoint(it->second.hop().host(), static_cast<uint16_t>(it->second.hop().port()))});
  }
  return contacts;
}

Task<Result<proto::HelloResponse>> HistoryGuard::Hello(Contact contact) const {
  Channel channel(env_, contact.at);
  auto hello = co_await channel.Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), kMarkQueryTimeout);
  if (hello && hello->server() != contact.server.value) co_return Fail(Code::kNotFound, "another server is there");
  co_return hello;
}

Task<bool> HistoryGuard::Ask(Contact contact) {
  const Mono asked = env_.Now();
  const auto hello = co_await Hello(contact);
  if (!hello) {
    // It may require the TLS that these metadata know nothing of.
    if (hello.error().code == Code::kPermissionDenied && consult_) co_await consult_(contact.server, contact.at);
    co_return IsConnectionRefused(hello.error());
  }
  const SeenMark mark{Epoch{hello->epoch().number(), hello->epoch().nonce()}, 0, hello->timeline()};
  // Other marks are left to the registration. So a backup can be restored and examined beside the running cluster.
  if (mark.timeline > store_.activations().back().timeline()) {
    const auto seen = marks_.find(contact.server);
    if (seen == marks_.end() || seen->second.epoch != mark.epoch) std::ignore = Judge(contact.server, contact.at, mark);
  } else {
    co_await ConsultIfOtherHistory(contact.server, contact.at, mark);
    if (JudgeHistory(store_.activations(), store_.durable_revision(), mark)) Witness(contact.server, asked);
  }
  responded_.NotifyAll();
  co_return false;
}

Task<> HistoryGuard::ConsultIfOtherHistory(ServerId server, Endpoint at, SeenMark mark) {
  const uint64_t timeline = store_.activations().back().timeline();
  if (!consult_ || mark.epoch.number == 0 || mark.timeline > timeline) co_return;
  if (mark.timeline == timeline && JudgeHistory(store_.activations(), store_.durable_revision(), mark)) co_return;
  co_await consult_(server, std::move(at));
}

// An operator has said that the others may be away.
size_t HistoryGuard::CountExpected() const {
  return std::ranges::count_if(known_.all(),
                               [this](const auto& known) { return servers_.DutyOf(known.first) == Duty::kInService; });
}

void HistoryGuard::Witness(ServerId server, Mono asked) {
  Confirmation& confirmation = serving_.confirmation();
  confirmation.Witness(server, asked, confirmation.leased() ? 0 : CountExpected());
  NoteProgress();
}

void HistoryGuard::NoteHeartbeat(ServerId server) {
  Confirmation& confirmation = serving_.confirmation();
  confirmation.Heartbeat(server, env_.Now(), confirmation.leased() ? 0 : CountExpected());
  NoteProgress();
}

void HistoryGuard::NoteProgress() {
  if (!patient_until_ || InDoubt()) return;
  patient_until_.reset();
  responded_.NotifyAll();
}

Status HistoryGuard::CheckConfirmed() const {
  const Confirmation& confirmation = serving_.confirmation();
  if (confirmation.Holds(env_.Now()) || known_.recorded().empty() || PICKET_MUTANT(confirm_first)) return {};
  const size_t needed = std::max<size_t>((CountExpected() + 1) / 2, 1);
  const std::string why = confirmation.leased()
                              ? "it has lost contact with all of them"
                              : fmt::format("{} must answer, and {} did", needed, confirmation.witnesses());
  Error error(Code::kWaitingFor,
              "the master accepts no change until chunkservers confirm that no restore has replaced it: " + why);
  error.retry_after_ms = kUnconfirmedRetryMs;
  return Fail(std::move(error).WithNextStep(
      "start the chunkservers; if the cluster was restored, use the new master; if they are gone for good, an operator "
      "can run 'picket admin safemode force-exit'"));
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
