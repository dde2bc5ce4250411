#include "master/operations/group/cluster_groups.h"

#include <fmt/format.h>

#include "common/base/mutation.h"

namespace picket {
namespace {

constexpr Nanos kSurveyTimeout = 5s;
constexpr Nanos kSurveyPause = 100ms;
constexpr char kCurrentGroupKey[] = "current";

Error GroupIsActive(const std::string& id, const std::string& who) {
  return Error(Code::kConflict, fmt::format("{} is active in group {}", who, id))
      .WithNextStep("stop all masters of the group first");
}

}  // namespace

ClusterGroups::ClusterGroups(Env& env, const GroupOptions& options, const ClusterSecret& secret)
    : env_(env), options_(options), secret_(secret), prefix_(fmt::format("/picket/{}/", secret.cluster)) {}

Task<Status> ClusterGroups::Survey(std::string only) {
  if (!only.empty()) co_return co_await AwaitIdle(std::move(only));
  JournalClient journal(env_, options_, secret_, /*group=*/"");
  // This key comes first: a group that the listing misses has changed it.
  KvTxn txn;
  txn.reads = {{prefix_ + kCurrentGroupKey}};
  PICKET_CO_ASSIGN(last_created, co_await journal.Txn(txn, kSurveyTimeout));
  for (const KvRow& row : last_created.rows[0]) {
    current_revision_ = row.mod_revision;
    if (!journal.Parse(row, &current_)) current_.Clear();
  }
  // One key of each group. '0' follows '/'.
  for (std::string from = prefix_;;) {
    txn.reads = {{from, prefix_.substr(0, prefix_.size() - 1) + "0", 1}};
    PICKET_CO_ASSIGN(read, co_await journal.Txn(txn, kSurveyTimeout));
    if (read.rows[0].empty()) co_return Status();
    const std::string rest = read.rows[0].front().key.substr(prefix_.size());
    const std::string id = rest.substr(0, rest.find('/'));
    from = prefix_ + id + (id == rest ? '\0' : '0');
    if (id == rest || !IsClusterId(id)) continue;
    // No member can use a head that has no valid signature.
    if (Status idle = co_await AwaitIdle(id); !idle && idle.error().code != Code::kIntegrity) co_return idle;
  }
}

Task<Status> ClusterGroups::AwaitIdle(std::string id) {
  JournalClient journal(env_, options_, secret_, id);
  MetaStore unopened(env_, {});
  Follower follower(env_, journal, unopened);
  for (std::string first_head;; co_await env_.Sleep(kSurveyPause)) {
    const Mono asked = env_.Now();
    if (Status read = co_await follower.Look(); !read)
      co_return read.error().code == Code::kHistoryLost ? Status() : read;
    const JournalView view = follower.view().value_or(JournalView());
    const bool closed = view.head.state() == proto::GroupHead::CLOSED;
    if (!closed && !first_head.empty() && first_head != view.head_row.value) {
      co_return Fail(GroupIsActive(id, "the master at " + view.seat.address()));
    }
    first_head = view.head_row.value;
    if (!closed && asked < view.lease_end()) continue;
    groups_[id] = view;
    co_return Status();
  }
}

const JournalView* ClusterGroups::Find(const std::string& id) const {
  const auto found = groups_.find(id);
  return found == groups_.end() ? nullptr : &found->second;
}

const proto::CurrentGroup* ClusterGroups::current() const {
  const JournalView* const view = Find(current_.id());
  return view != nullptr && view->head.state() != proto::GroupHead::CLOSED ? &current_ : nullptr;
}

Task<Result<bool>> ClusterGroups::Write(JournalClient* journal, KvTxn txn) {
  const KvTxn::Put put = txn.puts.front();
  txn.reads_otherwise = {{put.key}};
  PICKET_CO_ASSIGN(result, co_await journal->Txn(std::move(txn), kSurveyTimeout));
  co_return result.succeeded || (!result.rows[0].empty() && result.rows[0].front().value == put.value);
}

Task<Result<std::string>> ClusterGroups::Close(std::string own, std::string closer) {
  std::string report;
  for (const auto& [id, view] : groups_) {
    if (view.head.state() == proto::GroupHead::CLOSED || (id != own && PICKET_MUTANT(close_groups))) continue;
    proto::GroupHead closed = view.head;
    closed.set_counter(closed.counter() + 1);
    closed.set_state(proto::GroupHead::CLOSED);
    closed.set_successor(id == own ? closer : "");
    JournalClient journal(env_, options_, secret_, id);
    const KvRow& row = view.head_row;
    KvTxn txn;
    txn.compares = {{row.key, row.mod_revision}, {row.key, 0, row.value}};
    txn.puts = {journal.Signed(row.key, closed.SerializeAsString())};
    PICKET_CO_ASSIGN(landed, co_await Write(&journal, std::move(txn)));
    if (!landed) co_return Fail(GroupIsActive(id, "a master or another command"));
    if (id == own) continue;
    report += fmt::format("\nThe earlier group {} is closed at revision {}: its members can no longer start", id,
                          closed.revision());
  }
  co_return report;
}

Task<Status> ClusterGroups::Create(std::string id, LogPosition position, uint64_t timeline) {
  proto::GroupHead head;
  head.set_revision(position.revision);
  head.set_crc(position.crc);
  head.set_state(proto::GroupHead::RESIGNED);
  proto::CurrentGroup current;
  current.set_id(id);
  current.set_timeline(timeline);
  JournalClient journal(env_, options_, secret_, id);
  KvTxn txn;
  txn.compares = {{journal.HeadKey()}};
  if (!PICKET_MUTANT(create_compare)) txn.compares.push_back({prefix_ + kCurrentGroupKey, current_revision_});
  txn.puts = {journal.Signed(journal.HeadKey(), head.SerializeAsString()),
              journal.Signed(prefix_ + kCurrentGroupKey, current.SerializeAsString())};
  PICKET_CO_ASSIGN(landed, co_await Write(&journal, std::move(txn)));
  if (landed) co_return Status();
  co_return Fail(Error(Code::kConflict, "another group of this cluster has just been created in " + journal.name())
                     .WithNextStep("join that group with a new directory, or run this command again to replace it"));
}

}  // namespace picket
