#include "master/operations/group/term.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/identity/data_dir.h"
#include "common/obs/log.h"
#include "common/obs/units.h"
#include "common/rpc/methods.h"
#include "master/operations/group/recent_failures.h"

namespace picket {
namespace {

constexpr Nanos kJournalWriteTimeout = 2s;  // then it is sent anew

// Whether the comparisons failed only because an earlier copy of the same transaction had landed.
bool HasLanded(const KvTxnResult& result, const std::string& head_value) {
  return result.succeeded || (!result.rows[1].empty() && result.rows[1].front().value == head_value);
}

}  // namespace

// Gives up only when the term has ended.
Task<Result<KvTxnResult>> Term::Send(KvTxn txn, Mono* sent) {
  txn.reads_otherwise = {{journal_.SeatKey()}, {journal_.HeadKey()}};
  last_sent_ = *sent = env_.Now();
  for (;;) {
    auto result = co_await journal_.Txn(txn, kJournalWriteTimeout);
    if (result) {
      if (std::exchange(trouble_, std::nullopt)) PICKET_LOG(env_, kInfo, "{} answers again", journal_.name());
      if (PICKET_MUTANT(tenure_from_send)) *sent = env_.Now();
      co_return result;
    }
    if (!trouble_ || trouble_->code != result.error().code) PICKET_LOG(env_, kError, "{}", result.error().ToString());
    trouble_ = result.error();
    if (ended_ || PICKET_MUTANT(timeout_unknown)) co_return result;
    if (result.error().code == Code::kNoSpace) co_await env_.Sleep(options_.retry_period);
  }
}

Task<bool> Term::TakeOver(JournalView view, std::string address, MetaStore::Candidacy candidacy) {
  head_.mutable_epoch()->set_number(candidacy.epoch.number);
  head_.mutable_epoch()->set_nonce(candidacy.epoch.nonce);
  head_.set_revision(candidacy.entry.end.revision);
  head_.set_crc(candidacy.entry.end.crc);
  proto::GroupSeat seat;
  seat.set_address(std::move(address));
  *seat.mutable_epoch() = head_.epoch();
  seat.set_lease_ms(static_cast<uint32_t>((options_.lease_duration + 999us) / 1ms));
  seat.set_format(kMasterFormat);
  *seat.mutable_failures_ns() = RecentFailures(view.seat, view.head, env_.WallNanos());

  KvTxn txn;
  // The value is compared too, because a restored etcd gives out the same revisions again.
  txn.compares = {{journal_.HeadKey(), view.head_row.mod_revision}, {journal_.HeadKey(), 0, view.head_row.value}};
  if (PICKET_MUTANT(takeover_compare)) txn.compares.clear();
  txn.puts = {journal_.Signed(journal_.HeadKey(), head_.SerializeAsString()),
              journal_.Signed(journal_.SeatKey(), seat.SerializeAsString()),
              journal_.Piece(candidacy.entry, head_.revision(), candidacy.epoch, 0)};
  head_value_ = txn.puts.front().value;
  Mono sent;
  const auto result = co_await Send(std::move(txn), &sent);
  if (!result || !HasLanded(*result, head_value_)) co_return false;
  if (!result->succeeded && result->rows[0].empty()) co_return false;
  seat_revision_ = result->succeeded ? result->revision : result->rows[0].front().mod_revision;
  Extend(sent);
  co_return true;
}

Error Term::Refusal(const KvTxnResult& result) const {
  proto::GroupSeat seat;
  const uint32_t mine = head_.epoch().number();
  if (!result.rows[0].empty() && journal_.Parse(result.rows[0].front(), &seat) && seat.epoch().number() > mine) {
    return Error(Code::kStaleEpoch,
                 fmt::format("the journal refused a write of epoch {}: {} has taken over in epoch {}", mine,
                             seat.address(), seat.epoch().number()))
        .WithTokens(mine, seat.epoch().number())
        .WithHolder(seat.address());
  }
  return {Code::kHistoryLost, fmt::format("the journal refused a write of epoch {}: its head in {} is not the one that "
                                          "this master wrote last",
                                          mine, journal_.name())};
}

// REQUIRES: the turn.
Task<Status> Term::Write(proto::GroupHead next, std::optional<KvTxn::Put> piece) {
  next.set_counter(head_.counter() + 1);
  KvTxn txn;
  if (!PICKET_MUTANT(journal_compare)) {
    txn.compares.push_back(Guard());
    if (!PICKET_MUTANT(head_compare)) txn.compares.push_back({journal_.HeadKey(), 0, head_value_});
  }
  txn.puts.push_back(journal_.Signed(journal_.HeadKey(), next.SerializeAsString()));
  std::string value = txn.puts.front().value;
  if (piece) txn.puts.push_back(std::move(*piece));
  std::vector<Fn> confirmed = std::exchange(held_, {});
  Mono sent;
  const auto result = co_await Send(std::move(txn), &sent);
  if (!result && PICKET_MUTANT(timeout_unknown)) co_return Status();
  if (!result) co_return CheckTenure();
  if (!HasLanded(*result, value)) {
    const Error refusal = Refusal(*result);
    if (ended_) PICKET_LOG(env_, kWarning, "{}", refusal.ToString());
    End(refusal);
    co_return CheckTenure();
  }
  head_ = std::move(next);
  head_value_ = std::move(value);
  Extend(sent);
  for (Fn& release : confirmed) env_.CallOrdinary(std::move(release));
  co_return Status();
}

Task<Status> Term::Append(const JournalEntry* entry) {
  env_.BeginVital();  // renewals wait behind it
  Status written = co_await WriteEntry(entry);
  co_await env_.EndVital();
  if (written && on_appended_) on_appended_(*entry);
  co_return written;
}

Task<Status> Term::WriteEntry(const JournalEntry* entry) {
  const Mono begun = env_.Now();
  const FifoLock::Ticket turn = co_await turn_.Lock();
  const uint64_t first_revision = head_.revision() + 1;
  const size_t pieces = JournalClient::PieceCount(*entry);
  for (size_t i = 0; i < pieces; ++i) {
    if (ended_) co_return CheckTenure();
    proto::GroupHead next = head_;
    if (i + 1 == pieces) {
      next.set_revision(entry->end.revision);
      next.set_crc(entry->end.crc);
    }
    PICKET_CO_TRY(co_await Write(std::move(next), journal_.Piece(*entry, first_revision, epoch(), i)));
  }
  appended_bytes_ += entry->bytes.size();
  appends_.Add(env_.Now() - begun);
  // After an outage the entry's waiters would go on without tenure, and be refused.
  if (!ended_ && !HasTenure()) (void)co_await Write(head_, std::nullopt);
  co_return Status();
}

Task<> Term::Run() {
  if (!PICKET_MUTANT(renewal_is_vital)) env_.BeginVital();
  while (!ended_) {
    const Nanos idle = last_sent_ + options_.retry_period - env_.Now();
    if (idle > 0ns && held_.empty()) {
      (void)co_await wake_.WaitFor(idle);
      continue;
    }
    const FifoLock::Ticket turn = co_await turn_.Lock();
    const bool due = !held_.empty() || env_.Now() >= last_sent_ + options_.retry_period;
    if (!ended_ && due) (void)co_await Write(head_, std::nullopt);
  }
  co_await env_.EndVital();
}

void Term::End(Error reason) {
  if (ended_) return;
  ended_ = std::move(reason);
  wake_.NotifyAll();
  changed_.NotifyAll();
}

Task<> Term::Resign(std::string successor) {
  PICKET_CHECK(ended_);
  const FifoLock::Ticket turn = co_await turn_.Lock();
  if (trouble_) co_return;  // the outcome of the last write is unknown, so nothing else may be sent in its place
  proto::GroupHead next = head_;
  next.set_state(proto::GroupHead::RESIGNED);
  next.set_successor(std::move(successor));
  next.set_reason(WithValidUtf8(ended_.value_or(Error()).message));
  (void)co_await Write(std::move(next), std::nullopt);
}

// The tenure from one write must last until the next one is confirmed. A single slow write is no pattern.
void Term::NoteLatency(Nanos latency) {
  const Nanos usual = std::min(latency, std::exchange(last_latency_, latency));
  if (2 * usual < options_.renew_deadline) return slowness_.reset();
  const bool known = slowness_.has_value();
  const Nanos deadline = std::chrono::ceil<std::chrono::seconds>(4 * usual);
  slowness_ = Error(Code::kUnavailable,
                    fmt::format("{} is too slow: a write takes {} ms, and two must fit into renew_deadline ({})",
                                journal_.name(), usual / 1ms, FormatDuration(options_.renew_deadline)))
                  .WithNextStep(fmt::format("give etcd a faster disk or network, or set renew_deadline to {} and "
                                            "lease_duration to {} on every master",
                                            FormatDuration(deadline), FormatDuration(deadline * 3 / 2)));
  if (!known) PICKET_LOG(env_, kWarning, "{}", slowness_->ToString());
}

void Term::Extend(Mono sent) {
  const Mono now = env_.Now();
  NoteLatency(now - sent);
  least_latency_ = std::min<Nanos>(now - sent, least_latency_ + 1ms);
  link_delay_ = {sent, now - sent - least_latency_};
  const bool had = tenure_end_ == Mono() || now < tenure_end_;
  tenure_end_ = sent + options_.renew_deadline;
  if (ended_) return;
  if (!had && !std::exchange(lapsed_, true)) ++lapses_;  // the process was paused, so the timer has not run
  if (lapsed_ && now < tenure_end_) {
    lapsed_ = false;
    PICKET_LOG(env_, kInfo, "the journal has confirmed epoch {} again: this master serves", head_.epoch().number());
    env_.CallOrdinary([this] {
      if (on_tenure_ && !lapsed_ && !ended_) on_tenure_(true);
    });
    changed_.NotifyAll();
  }
  if (!watching_) WatchLapse();
}

void Term::WatchLapse() {
  watching_ = HasTenure();
  if (watching_) {
    env_.At(tenure_end_, [this] { WatchLapse(); });
  } else if (!ended_ && !std::exchange(lapsed_, true)) {
    ++lapses_;
    PICKET_LOG(env_, kWarning, "{} has not confirmed epoch {} in time: this master does not serve", journal_.name(),
               head_.epoch().number());
    env_.CallOrdinary([this] {
      if (on_tenure_ && lapsed_) on_tenure_(false);
    });
  }
}

Status Term::CheckTenure() const {
  if (HasTenure()) return {};
  if (ended_) {
    return Fail(
        Error(Code::kNotActive, "this master is no longer active: " + ended_->message).WithHolder(ended_->holder));
  }
  Error error =
      trouble_.value_or(Error(Code::kNotActive, fmt::format("{} has not confirmed its term within {}", journal_.name(),
                                                            FormatDuration(options_.renew_deadline)))
                            .WithNextStep("check etcd with etcdctl endpoint health; the masters resume by themselves"));
  if (slowness_ && !trouble_) error = *slowness_;
  error.code = Code::kNotActive;
  error.message = "this master does not serve: " + error.message;
  return Fail(std::move(error));
}

Status Term::CheckReply(proto::Method method) {
  // The response to FAILOVER says that the term is over, and reveals nothing of the metadata.
  if (HasTenure() || MethodRule::Of(method).Has(MethodRule::kOnStandby) || method == proto::FAILOVER ||
      PICKET_MUTANT(tenure))
    return {};
  if (PICKET_MUTANT(resign_first) && env_.Now() < tenure_end_) return {};
  return CheckTenure();
}

bool Term::Holds(proto::Method method) {
  return options_.strict_reads && HasTenure() && !MethodRule::Of(method).Has(MethodRule::kOnStandby) &&
         !PICKET_MUTANT(strict_reads);
}

void Term::Hold(Fn release) {
  held_.push_back(std::move(release));
  wake_.NotifyAll();
}

}  // namespace picket
