#include "master/operations/group/trimmer.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/obs/units.h"

namespace picket {
namespace {

constexpr Nanos kTrimLook = 1s;
constexpr Nanos kTrimAtLeastEvery = 1min;  // renewals and members' rows grow etcd's history too
constexpr Nanos kTrimTimeout = 5s;
constexpr uint64_t kPressedAbove = 512 << 20;
constexpr uint64_t kRevisionsPerDelete = 10'000;  // etcd does nothing else during a delete

}  // namespace

// The highest revision that may leave the journal (I155).
uint64_t JournalTrimmer::Bound(bool pressed) const {
  if (PICKET_MUTANT(trim_applied)) return term_.revision();
  uint64_t bound = store_.applied().revision;
  if (const auto best = roster_.BestStandby(); pressed && best) {
    // After a rollback of etcd, the same revision may be of another history.
    const proto::GroupMember& row = roster_.others().at(*best).row;
    if (row.epoch().nonce() == term_.epoch().nonce) return std::min(bound, row.applied());
  }
  for (const auto& [address, member] : roster_.others()) {
    // Under pressure, only a member that is fit, or may yet turn out to be, is waited for.
    const Nanos silence = env_.Now() - member.heard;
    const bool counts =
        pressed ? !member.row.has_problem() && silence < roster_.live_for() : silence < options_.member_patience;
    if (counts) bound = std::min(bound, member.row.applied());
  }
  return bound;
}

Task<Status> JournalTrimmer::Trim(uint64_t bound) {
  KvTxn look;
  look.reads = {{journal_.LogKey(0), journal_.LogKey(bound + 1), 1}};
  auto result = co_await journal_.Txn(std::move(look), kTrimTimeout);
  if (!result) co_return Fail(result.error());
  if (!result->rows[0].empty()) {
    const auto oldest = journal_.ParsePiece(result->rows[0].front());
    for (uint64_t end = oldest ? oldest->first_revision : bound; end <= bound && !term_.ended();) {
      end = std::min(end + kRevisionsPerDelete, bound + 1);
      KvTxn txn;
      txn.compares = {term_.Guard()};
      txn.removes = {{journal_.LogKey(0), journal_.LogKey(end)}};
      result = co_await journal_.Txn(std::move(txn), kTrimTimeout);
      if (!result) co_return Fail(result.error());
      if (!result->succeeded) co_return Status();
      env_.Reached("journal_trimmed");
    }
  }
  EtcdEndpoints& etcd = journal_.endpoints();
  co_return co_await etcd.current().Compact(result->revision, std::max(kTrimTimeout, etcd.call_timeout()));
}

Task<> JournalTrimmer::Run() {
  Mono trimmed_at = env_.Now();
  uint64_t trimmed_bytes = 0;
  bool warned = false;
  for (co_await env_.Sleep(kTrimLook); !term_.ended(); co_await env_.Sleep(kTrimLook)) {
    EtcdEndpoints& etcd = journal_.endpoints();
    used_bytes_ = (co_await etcd.current().UsedBytes(etcd.call_timeout())).value_or(used_bytes_);
    if (used_bytes_ < options_.etcd_quota / 4 * 3) {
      term_.SetRoom({});
    } else {
      term_.SetRoom(Fail(
          Error(Code::kReadOnly, fmt::format("{} uses {} of its quota of {}", journal_.name(),
                                             FormatSizeRounded(used_bytes_), FormatSizeRounded(options_.etcd_quota)))
              .WithNextStep("see which standby lags with 'picket admin masters', and what else is stored in "
                            "etcd; changes resume by themselves")));
    }
    const bool pressed = used_bytes_ >= std::min(kPressedAbove, options_.etcd_quota / 2);
    const bool grown = term_.appended_bytes() - trimmed_bytes >= options_.trim_bytes;
    if (!roster_.known() || (!pressed && !grown && env_.Now() - trimmed_at < kTrimAtLeastEvery)) continue;
    trimmed_at = env_.Now();
    trimmed_bytes = term_.appended_bytes();
    const bool alone = !roster_.BestStandby();
    if (!std::exchange(warned, alone) && alone) {
      env_.Log(LogLevel::kWarning, "no standby follows the journal: once it is trimmed, this master has the only copy");
    }
    if (const Status trimmed = co_await Trim(Bound(pressed)); !trimmed && term_.CheckTenure()) {
      PICKET_LOG(env_, kWarning, "the journal was not trimmed: {}", trimmed.error().ToString());
    }
  }
}

}  // namespace picket
