// The lease under which the mount and the kernel use cached names (docs/protocol/mount.md, "Cached names").
//
// One long poll does all the talking. Its response renews the lease, and brings the master's recalls and notices. The
// next poll confirms those recalls. A mount that uses no name returns the lease, but keeps its promises.
//
// This class makes the requests and does the waiting. LeaseTerm says whether there is a lease, and PathFence which
// calls may go on after the master has forgotten the holder, which is its record of this mount.
#pragma once

#include <functional>
#include <optional>
#include <span>

#include "client/mount/state/brief_periods.h"
#include "client/mount/state/lease_term.h"
#include "client/mount/state/lost_names.h"
#include "client/mount/state/path_fence.h"

namespace picket::proto {
class NameLeaseResponse;
}  // namespace picket::proto

namespace picket::mount {

class NameLease {
 public:
  // Whether an open or a change may have come by a descriptor, if its node is open.
  enum class Reach : uint8_t { kByPath, kByPathOrDescriptor };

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
  // The cached statuses show every change that was made before this time.
  Mono noticed() const { return noticed_; }
  Promises& promises() { return promises_; }
  Ticket Issue() const { return promises_.Issue(periods_.At(env_.Now())); }

  // Gives the entries their time in the kernel's cache (I610), and calls `reply`.
  void Deliver(std::span<Entry* const> entries, const std::function<void()>& reply);
  // This mount has renamed the node, and the kernel keeps the new name cached until the old one would have expired.
  // Returns at once if the master has promised the new name, and otherwise when it has expired.
  Task<> Carry(NodeRef node);

  // Call it before each request that a system call causes. ESTALE if an outdated name may have led the kernel to
  // `subject`, which may be null, or to another node of the call (I1087). Do not suspend between this and Stamp.
  Task<Status> Admit(std::optional<Mono> by_path, NodeRef subject);
  // The same for an open or a change. ESTALE also if its thread may have followed ".." to an old parent (I1103).
  Task<Status> AdmitAct(const Caller& caller, NodeRef subject, Reach reach);
  // The thread's lookup, which began at that time, is about to be answered.
  void LookupEnded(uint32_t pid, Mono begun) { fence_.LookupEnded(pid, begun, env_.Now()); }
  // Puts this mount's holder into a request that came by a path or asks for promises. Returns its ID, or 0.
  uint64_t Stamp(const Caller& caller, proto::Caller* sent) const;
  // Keep the result until the response to that request has arrived.
  LostNames::Waiting Waits() const { return LostNames::Waiting(lost_); }
  // Whether the master has refused the request because it no longer knows that holder. The caller must then repeat it.
  bool WasRefused(uint64_t holder, const Error& error);
  // Gives up the holder. The master recalls nothing for a holder's own change, so this is needed when such a change
  // has failed, but a duplicate of its request may still be executed.
  void Abandon(uint64_t holder);

 private:
  enum class Presenting : uint8_t { kNo, kLastRound, kAnotherRound };

  Task<Status> AwaitFence(PathFence::Call call, NodeRef subject);
  PathFence::Moves moves() const { return {lost_.changed_parents(), lost_.HasMoves()}; }
  void Restart();
  void Lose(uint64_t holder);
  // These end when Restart or Stop has changed `turn_`.
  Task<> Run(uint64_t turn);
  Task<> Register(uint64_t turn);
  Task<> Poll(uint64_t turn);
  Task<> CheckUsedNames();
  Task<> PresentDirectories();
  Task<> CatchUp();
  void EndCatchUp();
  Task<> ApplyRecalls(const proto::NameLeaseResponse& response, Mono sent, bool wanted);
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
  LeaseTerm term_;
  PathFence fence_;
  BriefPeriods periods_{env_.Now()};
  Presenting presenting_ = Presenting::kNo;
  std::vector<NodeRef> unconfirmed_;  // in use when the last response recalled their names
  uint64_t root_ = 0;
  uint64_t turn_ = 0;
  uint64_t sequence_ = 0;
  uint64_t cursor_ = 0;
  Mono asked_;     // when a poll was last sent or answered
  Mono answered_;  // when the last poll that has had an answer was sent
  Mono noticed_;
  Mono used_until_;      // the kernel may use a name until then
  Mono uncached_until_;  // the kernel gets no time for names until then, so that recalls need not wait for it
  Signal news_{env_};
};

}  // namespace picket::mount
