#include "master/operations/disaster/security_recovery.h"

#include <utility>

#include "common/base/mutation.h"
#include "common/env/sync.h"
#include "common/obs/log.h"
#include "common/rpc/hop.h"
#include "common/rpc/methods.h"
#include "common/security/sealed_keys.h"
#include "master/metadata/store/keys.h"
#include "master/operations/disaster/security_merge.h"
#include "master/operations/disaster/stored_security.h"
#include "master/operations/security/delegation_table.h"

namespace picket {
namespace {

constexpr Nanos kStoredSecurityTimeout = 1s;  // it delays a start, or a registration
constexpr Nanos kStoredSecurityPeriod = 500ms;
constexpr size_t kStoredSecurityLanes = 256;

// Servers must be able to enrol and to register, and an operator to see what the master waits for.
bool NeedsPresentRevocations(const RpcRequest& request, uint64_t timeline) {
  const MethodRule rule = MethodRule::Of(request.method);
  if (rule.Has(MethodRule::kOnReplaced) && request.method != proto::ADOPT) return false;
  const PeerIdentity* const peer = request.identity.get();
  if (peer == nullptr) return !rule.Allows(ServerKind::kMaster, Role::kChunkserver);
  // A serial is the time of issue, and a timeline the time of the restore. Only `picket-master` can have made this one.
  if (peer->role == Role::kUser) return peer->serial <= timeline;
  return peer->role == Role::kHost || peer->role == Role::kMonitor;
}

}  // namespace

Task<Status> SecurityRecovery::Begin() {
  PICKET_CO_ASSIGN(row, in_.store.Get(keys::Counter(keys::kSecurityTimeline)));
  const uint64_t recovered = row ? keys::DecodeU64(*row) : 0;
  if (!IsSecure() || recovered == Timeline()) co_return Status();
  phase_ = Phase::kAsking;
  std::ignore = co_await AskKnownServers();  // the task repeats it, and reports a failure
  co_return Status();
}

void SecurityRecovery::AddTasks(TaskRunner* tasks) {
  if (phase_ != Phase::kAsking) return;
  tasks->Add({.name = "the recovery of revocations",
              .effect = TaskEffect::kKeepsRecords,
              .duty = MasterDuty::kSecurity,
              .interval = kStoredSecurityPeriod,
              .step = [this](const TaskContext&) { return Step(); }});
}

StepResult SecurityRecovery::Step() {
  PICKET_CO_TRY(co_await AskKnownServers());
  co_return phase_ == Phase::kAsking ? NextStep::Idle() : NextStep::Done();
}

Task<Status> SecurityRecovery::AskKnownServers() {
  std::vector<std::pair<ServerId, Endpoint>> servers;
  for (const auto& [id, server] : in_.known.recorded()) {
    if (!answered_.contains(id)) servers.emplace_back(id, EndpointOf(server.hop()));
  }
  // All are read first, because a merge gives the master its certificate.
  std::vector<std::optional<proto::SecurityState>> states(servers.size());
  const auto read = [&](size_t i) { return Read(servers[i].second, &states[i]); };
  co_await InLanes(&env_, kStoredSecurityLanes, servers.size(), read);
  for (size_t i = 0; i < servers.size(); ++i) {
    if (states[i]) PICKET_CO_TRY(co_await TakeOver(servers[i].first, std::move(*states[i])));
  }
  const bool half = !answered_.empty() && 2 * answered_.size() >= in_.known.all().size();
  const bool waited = first_answer_ && env_.Now() - *first_answer_ >= kOthersPatience;
  if (!half && !waited && !in_.known.recorded().empty()) co_return Status();
  phase_ = Phase::kDone;
  Batch batch;
  batch.Put(keys::Counter(keys::kSecurityTimeline), keys::EncodeU64(Timeline()));
  co_return co_await in_.admin.Commit(std::move(batch), {}, std::nullopt);
}

Task<> SecurityRecovery::Read(Endpoint at, std::optional<proto::SecurityState>* state) {
  auto stored = co_await ReadStoredSecurity(&env_, &in_.secret, std::move(at), kStoredSecurityTimeout);
  if (stored) *state = std::move(stored->state);
}

Task<> SecurityRecovery::Consult(ServerId server, Endpoint at) {
  if (answered_.contains(server)) co_return;
  std::optional<proto::SecurityState> state;
  co_await Read(std::move(at), &state);
  if (!state) co_return;
  const Status taken = co_await TakeOver(server, std::move(*state));
  if (!taken) {
    PICKET_LOG(env_, kError, "the revocations that chunkserver {} knows are not in force: {}", ToString(server),
               taken.error().ToString());
  }
}

Task<Status> SecurityRecovery::TakeOver(ServerId server, proto::SecurityState theirs) {
  if (IsSecure()) {
    PICKET_CO_TRY(co_await Merge(&theirs));
  } else if (theirs.mode() == proto::SecurityState::REQUIRED && !PICKET_MUTANT(restore_predates_tls)) {
    PICKET_LOG(env_, kError, "chunkserver {} requires TLS, but these metadata are from before it; clients are refused",
               ToString(server));
    phase_ = Phase::kPredatesTls;
  }
  if (answered_.size() < ServerTable::kMaxServers) answered_.insert(server);
  if (!first_answer_) first_answer_ = env_.Now();
  co_return Status();
}

// The state is committed last, so that the next attempt after a crash finds the same revocations missing.
Task<Status> SecurityRecovery::Merge(const proto::SecurityState* theirs) {
  const int64_t now = env_.WallNanos();
  // Whoever has the turn may be waiting for this server to register.
  if (!MergeSecurity(in_.principals.state(), *theirs, now) || PICKET_MUTANT(restore_revocations)) co_return Status();
  const FifoLock::Ticket turn = co_await in_.admin.turn().Lock();
  auto merged = MergeSecurity(in_.principals.state(), *theirs, now);
  if (!merged) co_return Status();
  if (!in_.authority.CheckKeys(*merged)) CopyAuthorities(in_.principals.state(), &*merged);
  const Revocations missed = MissedRevocations(in_.principals.state(), *theirs, now);
  for (const auto& revocation : missed) {
    const Role role = RoleOf(revocation.role());
    const proto::Principal* row = in_.principals.Find(role, revocation.name());
    if (row == nullptr || row->revoked()) continue;
    if (RevokesAll(revocation)) PICKET_CO_TRY(co_await in_.admin.EndKeysLostByHost(*row, nullptr));
    row = in_.principals.Find(role, revocation.name());
    if (row == nullptr) continue;
    Batch batch;
    if (RevokesAll(revocation) && role == Role::kUser) {
      for (const auto kind : DelegationTable::kAllKinds) DelegationTable::RemoveSalt(&batch, kind, revocation.name());
    }
    PICKET_CO_TRY(in_.principals.Stage(std::move(batch), {AfterRevocation(*row, revocation)}, std::nullopt));
  }
  PICKET_CO_TRY(co_await in_.admin.Commit(Batch(), {}, std::move(merged)));
  PICKET_LOG(env_, kWarning, "security: the chunkservers knew of later restrictions, which are in force again{}",
             missed.empty() ? "" : "; revoked: " + DescribeRevocations(missed));
  co_return Status();
}

Status SecurityRecovery::Admit(const RpcRequest& request) const {
  if (phase_ == Phase::kDone || !NeedsPresentRevocations(request, Timeline())) return {};
  if (phase_ == Phase::kPredatesTls) {
    return Fail(
        Error(Code::kPermissionDenied, "this cluster requires TLS, but the master's metadata are from before it")
            .WithNextStep("stop the master, and restore a newer backup or run 'picket-master new-ca'"));
  }
  if (PICKET_MUTANT(restore_admits_nobody)) return {};
  Error error(Code::kWaitingFor, "the restored master admits nobody until chunkservers have told it who was revoked");
  error.retry_after_ms = 200;
  return Fail(std::move(error).WithNextStep(
      "start the chunkservers; an operator can get in before that with new credentials from 'picket-master "
      "credentials'"));
}

}  // namespace picket
