// One term of the active master: its writes to the journal, and the tenure that they give.
//
// 1. Every write compares the seat and the head, so only the seat's holder appends, and each write lands at most once
//    (I150, I151). One write is in flight at a time.
// 2. Every error is an unknown outcome. The same bytes are sent again until a comparison tells what happened.
// 3. A write that was first sent at t and landed gives tenure until t + renew_deadline. No response leaves without
//    tenure (I154).
// 4. The writes are vital tasks (env.h), so a step that is parked for the disk does not cost the term (I720).
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "common/env/durations.h"
#include "common/env/sync.h"
#include "common/rpc/server.h"
#include "master/operations/group/follower.h"

namespace picket {

class Term final : public Journal, public ReplyGuard {
 public:
  Term(Env& env, const GroupOptions& options, JournalClient& journal)
      : env_(env), options_(options), journal_(journal), turn_(env), wake_(env), changed_(env) {}

  // Takes the seat, with the term's first entry, if the head is still that of `view`. Returns whether it did; waits for
  // etcd as long as it takes. REQUIRES: the lease of `view` has ended.
  Task<bool> TakeOver(JournalView view, std::string address, MetaStore::Candidacy candidacy);
  // Renews until the term is over.
  Task<> Run();
  // Gives up the tenure for good. The first reason counts.
  void End(Error reason);
  // Tells the standbys that they need not wait for the lease. REQUIRES: End.
  Task<> Resign(std::string successor);
  const std::optional<Error>& ended() const { return ended_; }
  // Why the write in flight has had no answer.
  const std::optional<Error>& trouble() const { return trouble_; }
  // Set while etcd answers, but too slowly for an unbroken tenure.
  const std::optional<Error>& slowness() const { return slowness_; }
  // The tenure has been restored, or the term is over.
  Signal& changed() { return changed_; }

  // Called with false when the tenure lapses, and with true just before it is restored.
  void OnTenure(std::function<void(bool)> callback) { on_tenure_ = std::move(callback); }
  // Called with each entry, just before Append returns it as durable.
  void OnAppended(std::function<void(const JournalEntry&)> callback) { on_appended_ = std::move(callback); }
  // Tells whether a standby is ready to take over.
  void SetHasSuccessor(std::function<bool()> has_successor) { has_successor_ = std::move(has_successor); }
  void SetRoom(Status room) { room_ = std::move(room); }
  // Holds only within this term.
  KvTxn::Compare Guard() const { return {journal_.SeatKey(), seat_revision_}; }
  Epoch epoch() const { return {head_.epoch().number(), head_.epoch().nonce()}; }
  uint64_t revision() const { return head_.revision(); }
  uint64_t appended_bytes() const { return appended_bytes_; }
  const Durations& appends() const { return appends_; }
  uint64_t lapses() const { return lapses_; }
  Mono tenure_end() const { return ended_ ? Mono::min() : tenure_end_; }

  Task<Status> Append(const JournalEntry* entry) override;
  Status CheckTenure() const override;
  Status CheckRoom() const override { return room_; }
  void LocalFailure(Error error) override { End(std::move(error)); }
  void LocalDiskFull(const Error& refusal) override {
    if (has_successor_ && has_successor_()) End(refusal);
  }

  Status CheckReply(proto::Method method) override;
  bool Holds(proto::Method method) override;
  void Hold(Fn release) override;
  LinkDelay LastLinkDelay() const override { return link_delay_; }

 private:
  bool HasTenure() const { return !ended_ && env_.Now() < tenure_end_; }
  Task<Status> WriteEntry(const JournalEntry* entry);
  Task<Status> Write(proto::GroupHead next, std::optional<KvTxn::Put> piece);
  Task<Result<KvTxnResult>> Send(KvTxn txn, Mono* sent);
  Error Refusal(const KvTxnResult& result) const;
  void Extend(Mono sent);
  void NoteLatency(Nanos latency);
  void WatchLapse();

  Env& env_;
  const GroupOptions& options_;
  JournalClient& journal_;
  FifoLock turn_;
  Signal wake_;  // of Run
  Signal changed_;
  int64_t seat_revision_ = 0;
  proto::GroupHead head_;
  std::string head_value_;
  Mono last_sent_{};
  Mono tenure_end_{};
  bool watching_ = false;  // a timer is set for the end of the tenure
  bool lapsed_ = false;
  std::optional<Error> trouble_;
  Nanos last_latency_{};
  Nanos least_latency_ = 1h;  // rises slowly, to follow an etcd that has become slower
  LinkDelay link_delay_;
  std::optional<Error> slowness_;
  std::optional<Error> ended_;
  Status room_;
  std::vector<Fn> held_;  // responses that wait for the next write
  std::function<void(bool)> on_tenure_;
  std::function<void(const JournalEntry&)> on_appended_;
  std::function<bool()> has_successor_;
  uint64_t appended_bytes_ = 0;
  uint64_t lapses_ = 0;
  Durations appends_;
};

}  // namespace picket
