// The lease under which the mount and the kernel use cached names (docs/protocol/mount.md, "Cached names").
//
// One long poll renews it, brings the master's recalls and notices, and confirms the recalls of the poll before. A
// mount that uses no name returns the lease, and keeps its promises. If the master forgets the holder, calls that the
// kernel has directed by a path wait until the names that were used last have been checked, and the kernel has
// moved the directories that it should.
#pragma once

#include <functional>
#include <optional>
#include <span>

#include "client/mount/state/lost_names.h"

namespace picket::proto {
class NameLeaseResponse;
}  // namespace picket::proto

namespace picket::mount {

class NameLease {
 public:
  static constexpr Nanos kKernelTime = 100ms;
  static constexpr Nanos kKernelSlack = 30ms;  // it counts in ticks

  NameLease(Env& env, KernelCache& kernel, const Options& options, Attachment& attachment, NodeTable& nodes,
            KnownAnswers& answers, Promises& promises, LostNames& lost)
      : env_(env),
        kernel_(kernel),
        options_(options),
        attachment_(attachment),
        nodes_(nodes),
        answers_(answers),
        promises_(promises),
        lost_(lost) {}

  // `root` is the inode of the mount's root.
  void Start(uint64_t root);
  // REQUIRES: the kernel no longer uses the mount.
  Task<Status> Stop();

  // Whether a cached name may be used now (I481). It counts as a use, which keeps the lease.
  bool Use();
  // The same, but it waits for a renewal that is not late.
  Task<bool> Obtain();
  // The known statuses lack no change from before this time.
  Mono noticed() const { return noticed_; }
  Promises& promises() { return promises_; }
  Ticket Issue() const { return promises_.Issue(Period()); }

  // Gives the entries their time in the kernel's cache (I610), and calls `reply`.
  void Deliver(std::span<Entry* const> entries, const std::function<void()>& reply);
  // This mount has renamed the node, and the kernel will carry its time to the new name. Returns when that is safe.
  Task<> Carry(NodeRef node);

  // For each request of a call. ESTALE if an outdated name may have led the kernel to `subject`, which may be null, or
  // to any other node of the call (I1087). Nothing may wait between this and Stamp.
  Task<Status> Admit(std::optional<Mono> by_path, NodeRef subject);
  // The same for an open or a change. ESTALE also if its thread may have followed ".." to an old parent (I1103).
  Task<Status> AdmitAct(const Caller& caller, NodeRef subject);
  // The thread's lookup, which began at that time, is about to be answered.
  void LookupEnded(uint32_t pid, Mono begun);
  // Completes the holder of a request, and returns its ID. The request may have a period.
  uint64_t Stamp(const Caller& caller, proto::Caller* sent) const;
  // To be kept while that request is out.
  LostNames::Waiting Waits() const { return LostNames::Waiting(lost_); }
  // Whether the master has refused a request with that stamp for its holder. The request is then to be repeated.
  bool WasRefused(uint64_t holder, const Error& error);
  // Gives up a holder under which a change may yet be made that this mount would not learn of.
  void Abandon(uint64_t holder);

 private:
  static constexpr Nanos kPeriod = 500ms;  // of brief promises, and of polls
  static constexpr uint64_t kManyBriefRecalls = 8;
  static constexpr Nanos kBriefUnusedAfter = 20ms;
  static constexpr Nanos kShortestPoll = 100ms;
  static constexpr Nanos kRenewalMargin = 400ms;
  static constexpr Nanos kRoundTrip = 10ms;
  static constexpr Nanos kIdleAfter = 1s;
  static constexpr Nanos kIdlePoll = 10s;
  static constexpr Nanos kLongestWait = 1s;  // for a renewal
  static constexpr Nanos kPauseAfterRefusal = 1s;
  static constexpr Nanos kPauseWithoutHolder = 10s;
  static constexpr Nanos kLongestCatchUp = 1s;
  static constexpr Nanos kRestOfCall = 200ms;  // from a lookup to the open or change of the same system call

  uint64_t Period() const { return 1 + skipped_periods_ + static_cast<uint64_t>((env_.Now() - started_) / kPeriod); }
  bool Wanted() const;
  void Restart();
  void Lose(uint64_t holder);
  // These end when `turn` is no longer the present one.
  Task<> Run(uint64_t turn);
  Task<> Register(uint64_t turn);
  Task<> Poll(uint64_t turn);
  Task<> CheckUsedNames();
  Task<> PresentDirectories();
  Task<> CatchUp();
  void EndCatchUp();
  void NoteBriefRecall();
  void ApplyNotices(const proto::NameLeaseResponse& response);
  void Renew(const proto::NameLeaseResponse& response, Mono sent, bool wanted);

  Env& env_;
  KernelCache& kernel_;
  const Options& options_;
  Attachment& attachment_;
  NodeTable& nodes_;
  KnownAnswers& answers_;
  Promises& promises_;
  LostNames& lost_;
  std::vector<NodeRef> unconfirmed_;  // in use when the last response recalled their names
  const Mono started_ = env_.Now();
  uint64_t skipped_periods_ = 0;
  uint64_t brief_recalls_ = 0;  // since periods were last skipped
  Mono brief_used_;
  uint64_t root_ = 0;
  uint64_t turn_ = 0;
  uint64_t sequence_ = 0;
  uint64_t cursor_ = 0;
  bool parked_ = false;    // a poll without a wish for the lease is out
  bool checking_ = false;  // see CheckUsedNames
  bool presenting_ = false;
  bool presents_again_ = false;
  Mono until_;  // the end of the lease
  Mono noticed_;
  Mono last_use_;
  Mono asked_;                       // for the lease, last
  Mono answered_;                    // when the last poll that has had an answer was sent
  Mono paused_until_;                // it does not ask for a lease, or for a holder
  Mono used_until_;                  // the kernel may use a name until then
  Mono deaf_until_;                  // it may not hear of a recall until then, so the kernel gets no time for names
  Mono uncached_until_;              // the same, because further waits for the kernel would cost the mount its promises
  Mono misdirected_until_;           // a call that has begun earlier may have come by an outdated name
  Mono catching_up_until_;           // calls wait for CatchUp, at most until then
  bool has_lost_directory_ = false;  // as CheckUsedNames has found
  uint64_t changed_parents_ = 0;     // LostNames' count when the holder was lost
  Mono misplaced_until_;             // a call that has begun earlier may have come by an outdated ".."
  std::map<uint32_t, Mono> misplaced_threads_;  // that have made such a lookup, and until when that counts
  Signal news_{env_};
};

}  // namespace picket::mount
