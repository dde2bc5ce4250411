#include "master/operations/group/etcd_endpoints.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/obs/units.h"

namespace picket {
namespace {

constexpr Nanos kShortestEtcdCallTimeout = 2s;
constexpr Nanos kPauseAfterEveryEndpoint = 100ms;
constexpr Nanos kEtcdProbePeriod = 5s;
constexpr char kRejoinEtcdMember[] =
    "stop that member and add it to etcd again with an empty data directory (etcdctl member remove, member add), or "
    "correct the setting `etcd`";

}  // namespace

struct EtcdEndpoints::Response {
  KvTxnResult result;
  size_t endpoint = 0;
  EtcdCluster cluster;
  Nanos latency{};
};

struct EtcdEndpoints::Race {
  KvTxn txn;
  size_t turns = 0;  // endpoints that were tried or skipped
  size_t in_flight = 0;
  Mono next_turn{};
  std::vector<Response> responses = {};
  std::optional<Error> error = {};
};

EtcdEndpoints::EtcdEndpoints(Env& env, const GroupOptions& options, std::string head_key)
    : env_(env),
      head_key_(std::move(head_key)),
      call_timeout_(std::max(kShortestEtcdCallTimeout, options.renew_deadline)),
      longest_resend_(std::max(kResendAfter, options.renew_deadline / 3)),
      states_(options.etcd.size()),
      call_ended_(env) {
  for (const Endpoint& at : options.etcd) {
    name_ += (name_.empty() ? "etcd at " : ", ") + at.ToString();
    links_.push_back({.address = at, .kv = options.connect(env, at)});
  }
}

void EtcdEndpoints::Close() {
  for (Link& link : links_) link.kv.reset();
}

// One attempt at one endpoint, which also learns the cluster that has answered.
Task<Result<EtcdEndpoints::Response>> EtcdEndpoints::Call(size_t index, KvTxn txn, Nanos timeout, bool count_members) {
  const auto closed = [] { return Fail(Code::kConnectionLost, "the etcd client was closed"); };
  Link& link = links_[index];
  if (!link.kv) co_return closed();
  const bool writes_head = std::ranges::find(txn.puts, head_key_, &KvTxn::Put::key) != txn.puts.end();
  if (!writes_head) txn.reads.push_back({head_key_});
  txn.reads_otherwise.push_back({head_key_});
  const Mono sent = env_.Now();
  PICKET_CO_ASSIGN(result, co_await link.kv->Txn(txn, timeout));
  if (!link.kv) co_return closed();
  const Nanos latency = env_.Now() - sent;

  EtcdCluster cluster{.id = result.cluster_id, .has_journal = true};
  if (!result.succeeded || !writes_head) {
    cluster.has_journal = !result.rows.back().empty();
    result.rows.pop_back();
  }
  // A member that leaves its cluster elects itself, so the count holds as long as the Raft term does.
  const std::optional<EtcdCluster>& known = states_[index].cluster;
  cluster.too_small = known && known->too_small;
  if (links_.size() > 1 && (count_members || known != cluster || link.raft_term != result.raft_term)) {
    PICKET_CO_ASSIGN(members, co_await link.kv->MemberCount(call_timeout_));
    cluster.too_small = members != 0 && 2 * members <= links_.size();
    link.raft_term = result.raft_term;
  }
  if (known && *known != cluster) ++changes_;
  states_[index] = {.cluster = cluster};
  co_return Response{std::move(result), index, cluster, latency};
}

Task<> EtcdEndpoints::Probe(std::shared_ptr<EtcdEndpoints> self, size_t index) {
  const uint64_t changes = self->changes_;
  const auto response = co_await self->Call(index, {}, self->call_timeout_, /*count_members=*/true);
  Link& link = self->links_[index];
  if (!link.kv) co_return;
  self->states_[index].down = !response;
  link.probing = false;
  link.probe_at = self->env_.Now() + kEtcdProbePeriod;
  link.probed_after = changes;
  self->call_ended_.NotifyAll();

  // A change of the whole cluster is seen at one endpoint first, which must not be blamed for it.
  if (std::ranges::any_of(self->links_, [&](const Link& one) { return one.probed_after != self->changes_; })) co_return;
  std::vector<std::string> warnings = self->DescribeIgnored();
  for (std::string& warning : warnings) warning += fmt::format("; {}", kRejoinEtcdMember);
  if (warnings == self->warnings_) co_return;
  for (const std::string& warning : warnings) self->env_.Log(LogLevel::kWarning, warning);
  if (warnings.empty()) PICKET_LOG(self->env_, kInfo, "no member of {} is ignored any more", self->name_);
  self->warnings_ = std::move(warnings);
}

void EtcdEndpoints::StartProbes() {
  if (links_.size() == 1) return;
  for (size_t index = 0; index < links_.size(); ++index) {
    Link& link = links_[index];
    if (link.probing || (link.probed_after == changes_ && env_.Now() < link.probe_at)) continue;
    link.probing = true;
    env_.SpawnVital(Probe(shared_from_this(), index));
  }
}

// Lets the next endpoint have its turn without waiting for the last one any longer.
void EtcdEndpoints::Advance(Race& race) const {
  const Nanos pause = race.turns % links_.size() == 0 ? kPauseAfterEveryEndpoint : 0ns;
  race.next_turn = std::min(race.next_turn, env_.Now() + pause);
}

Task<> EtcdEndpoints::Attempt(std::shared_ptr<EtcdEndpoints> self, std::shared_ptr<Race> race, size_t index,
                              Nanos timeout) {
  auto response = co_await self->Call(index, race->txn, timeout, /*count_members=*/false);
  if (response) {
    race->responses.push_back(std::move(*response));
  } else if (!race->error ||
             (race->error->code != Code::kNoSpace && response.error().code != Code::kDeadlineExceeded)) {
    race->error = std::move(response).error();
  }
  --race->in_flight;
  self->Advance(*race);
  self->call_ended_.NotifyAll();
}

Task<Result<KvTxnResult>> EtcdEndpoints::Txn(KvTxn txn, Nanos timeout) {
  const auto keep_alive = shared_from_this();
  // A write that creates the journal would make any cluster look like the group's, so a read chooses the cluster first.
  const bool may_create =
      links_.size() > 1 && !txn.puts.empty() && !states_[current_].cluster.value_or(EtcdCluster()).has_journal;
  if (may_create) PICKET_CO_TRY(co_await Txn({}, timeout));
  const Mono begun = env_.Now();
  const Mono end = begun + std::max(timeout, call_timeout_);
  const auto race = std::make_shared<Race>(std::move(txn));
  const size_t first = first_;
  for (;;) {
    StartProbes();
    std::erase_if(race->responses, [this](const Response& response) {
      return states_[response.endpoint].cluster != response.cluster ||
             Verdict(response.endpoint) == EtcdVerdict::kIgnore;
    });
    for (Response& response : race->responses) {
      if (Verdict(response.endpoint) == EtcdVerdict::kUndecided) continue;
      first_ = current_ = response.endpoint;
      resend_after_ = std::clamp(2 * response.latency, kResendAfter, longest_resend_);
      co_return std::move(response.result);
    }
    if (!race->responses.empty()) {  // the first probes, which have a timeout, will decide
      co_await call_ended_.Wait();
      continue;
    }
    const Mono now = env_.Now();
    const bool full = race->error && race->error->code == Code::kNoSpace;
    if (full || now >= end || (now >= begun + timeout && race->in_flight == 0)) break;
    if (now < race->next_turn) {
      (void)co_await call_ended_.WaitFor(std::min(race->next_turn, end) - now);
      continue;
    }
    const size_t index = (first + race->turns++) % links_.size();
    race->next_turn = now + resend_after_;
    const EtcdVerdict verdict = Verdict(index);
    if (verdict != EtcdVerdict::kIgnore && !(may_create && verdict == EtcdVerdict::kUndecided)) {
      ++race->in_flight;
      env_.Spawn(Attempt(shared_from_this(), race, index, end - now));
    } else {
      Advance(*race);
    }
  }
  first_ = (first + 1) % links_.size();
  co_return Fail(Failure(*race, end - begun));
}

std::vector<std::string> EtcdEndpoints::DescribeIgnored() const {
  std::vector<std::string> lines;
  for (size_t index = 0; index < links_.size(); ++index) {
    if (states_[index].down || Verdict(index) != EtcdVerdict::kIgnore) continue;
    lines.push_back(fmt::format("the etcd member at {} is ignored because it {}", links_[index].address.ToString(),
                                WhyEtcdEndpointIsIgnored(states_, index)));
  }
  return lines;
}

Error EtcdEndpoints::Failure(const Race& race, Nanos waited) const {
  if (race.error && race.error->code == Code::kNoSpace) {
    return Error(Code::kNoSpace, name_ + " has reached its space quota")
        .WithNextStep("run etcdctl compact, defrag and alarm disarm; the masters then resume by themselves");
  }
  std::vector<std::string> causes = DescribeIgnored();
  std::string step = "check etcd with etcdctl endpoint health; the masters resume by themselves";
  if (!causes.empty()) {
    if (race.error) causes.insert(causes.begin(), race.error->message);
    step = "start the other members of the group's etcd; if it was replaced, list only the new members in `etcd`";
  } else if (!race.error || race.error->code == Code::kDeadlineExceeded) {
    causes = {"no response within " + FormatDuration(waited)};
    step += ", but an etcd that is always this slow needs a longer lease_duration and renew_deadline";
  } else {
    causes = {race.error->message};
    if (!race.error->next_step.empty()) step = race.error->next_step;
  }
  return Error(Code::kUnavailable,
               fmt::format("{} is unreachable or has no quorum: {}", name_, fmt::join(causes, "; ")))
      .WithNextStep(std::move(step));
}

Status EtcdEndpoints::CheckConfirmed() const {
  if (Verdict(current_) == EtcdVerdict::kUse || PICKET_MUTANT(etcd_loss_confirmed)) return {};
  std::vector<std::string> down;
  for (size_t index = 0; index < links_.size(); ++index) {
    if (states_[index].down) down.push_back(links_[index].address.ToString());
  }
  return Fail(Error(Code::kUnavailable,
                    fmt::format("the etcd member at {} lacks the current journal, but may belong to a separate etcd "
                                "cluster, and there is no response from {}",
                                links_[current_].address.ToString(), fmt::join(down, ", ")))
                  .WithNextStep("start those members; if they are gone for good, remove them from the setting `etcd`"));
}

}  // namespace picket
