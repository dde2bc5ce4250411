#include "master/operations/group/follower.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/identity/data_dir.h"

namespace picket {
namespace {

// Bounds of one read. etcd visits every key in the range, whatever the limit.
constexpr uint64_t kRevisionsPerRead = 8192;
constexpr int64_t kPiecesPerRead = 128;
constexpr size_t kVerifiedPerStep = 2 << 20;  // bytes
constexpr Nanos kJournalReadTimeout = 2s;

Error JournalLost(std::string what) {
  return Error(Code::kHistoryLost, std::move(what))
      .WithNextStep(
          "first give the addresses of all members of the group's etcd, because one that lost its data can run as a "
          "cluster of its own; only if all of them were emptied or restored, stop all masters and run 'picket-master "
          "group create --anew true' on the one with the highest revision in 'picket admin masters'");
}

}  // namespace

Mono JournalView::lease_end() const {
  const bool held = head.state() == proto::GroupHead::HELD && !PICKET_MUTANT(takeover_waits);
  return unchanged_since + (held ? std::chrono::milliseconds(seat.lease_ms()) : 0ms);
}

Status CheckJournalReaches(const JournalView& view, LogPosition position, std::string_view whose) {
  if (position.revision < view.head.revision() || position == view.end() || PICKET_MUTANT(journal_behind)) return {};
  return Fail(JournalLost(fmt::format("the journal in etcd ends at revision {} and lacks revision {} of {}",
                                      view.head.revision(), position.revision, whose)));
}

// Once the lease has ended, only one more slow read counts. Otherwise an etcd that is always slow would put the
// takeover off for ever.
void Follower::NoteRead(bool succeeded, Nanos latency) {
  const bool after_failure = std::exchange(read_failed_, !succeeded);
  const bool counted = !after_failure && view_ && troubled_at_ >= view_->lease_end();
  if (!succeeded || (latency >= EtcdEndpoints::kResendAfter && !counted)) troubled_at_ = env_.Now();
}

Task<Result<std::vector<KvRow>>> Follower::Read(std::optional<KvRange> log) {
  KvTxn txn;
  txn.reads = {{journal_.SeatKey()}, {journal_.HeadKey()}};
  if (log) txn.reads.push_back(std::move(*log));
  const Mono sent = env_.Now();
  auto read = co_await journal_.Txn(std::move(txn), kJournalReadTimeout);
  NoteRead(read.has_value(), env_.Now() - sent);
  if (!read) co_return Fail(read.error());
  if (read->rows[1].empty()) {
    PICKET_CO_TRY(journal_.endpoints().CheckConfirmed());
    view_.reset();
    co_return Fail(JournalLost(fmt::format("{} has no key {}", journal_.name(), journal_.HeadKey())));
  }
  JournalView view;
  view.head_row = std::move(read->rows[1].front());
  PICKET_CO_TRY(journal_.Parse(view.head_row, &view.head));
  for (const KvRow& row : read->rows[0]) PICKET_CO_TRY(journal_.Parse(row, &view.seat));
  const bool same = view_ && view_->head_row.mod_revision == view.head_row.mod_revision &&
                    view_->head_row.value == view.head_row.value;
  view.unchanged_since = same ? view_->unchanged_since : env_.Now();
  view_ = view;
  if (view.seat.format() > kMasterFormat) {
    co_return Fail(
        Error(Code::kUnsupported, fmt::format("the master at {} writes format {}, this release reads up to {}",
                                              view.seat.address(), view.seat.format(), kMasterFormat))
            .WithNextStep("upgrade this master"));
  }
  read->rows.resize(3);
  co_return std::move(read->rows[2]);
}

Task<Status> Follower::Look() {
  PICKET_CO_TRY(co_await Read(std::nullopt));
  co_return Status();
}

Task<Status> Follower::CatchUp() {
  std::string from;     // the key after the last one read
  std::string partial;  // of an entry whose last piece has not been read
  std::string partial_entry;
  for (;;) {
    const LogPosition start = store_.applied();
    if (from.empty()) from = journal_.LogKey(start.revision + 1);
    PICKET_CO_ASSIGN(
        rows, co_await Read(KvRange{from, journal_.LogKey(start.revision + 1 + kRevisionsPerRead), kPiecesPerRead}));
    const JournalView view = view_.value_or(JournalView());
    if (const Status reached = CheckJournalReaches(view, start, "this master"); !reached) {
      PICKET_CO_TRY(journal_.endpoints().CheckConfirmed());
      co_return reached;
    }
    if (start.revision >= view.head.revision()) co_return Status();

    std::vector<std::string> entries;
    bool gap = rows.empty();
    size_t verified = 0;
    for (const KvRow& row : rows) {
      if (verified >= kVerifiedPerStep) {
        verified = 0;
        co_await env_.Sleep(0ns);
      }
      verified += row.value.size();
      PICKET_CO_ASSIGN(piece, journal_.ParsePiece(row));
      if (piece.index == 0) {  // a later term voids an entry that its predecessor did not finish
        partial.clear();
        partial_entry = piece.entry;
      }
      gap = (entries.empty() && piece.first_revision != start.revision + 1) || piece.entry != partial_entry ||
            partial.size() != piece.index * JournalClient::kPieceBytes;
      if (gap) break;
      partial += piece.bytes;
      if (piece.last) entries.push_back(std::exchange(partial, {}));
      from = row.key + '\0';
    }
    if (gap) {
      co_return Fail(Code::kCompacted,
                     fmt::format("the journal no longer has the entry after revision {}", start.revision));
    }
    if (entries.empty()) continue;
    if (Status followed = co_await store_.Follow(std::move(entries)); !followed) {
      Error error = std::move(followed).error();
      if (error.code == Code::kHistoryLost) co_return Fail(JournalLost(error.message));
      if (error.code != Code::kCorrupt) error.code = Code::kIoError;
      co_return Fail(std::move(error));
    }
    if (store_.applied().revision >= view.head.revision() || PICKET_MUTANT(caught_up)) {
      co_return CheckJournalReaches(view, store_.applied(), "this master");
    }
  }
}

}  // namespace picket
