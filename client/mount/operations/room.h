// Keeps the sessions' accounts current, and refuses a write that a quota has no room for before it is accepted (I940).
//
// The response that opens a write session also says how many bytes the quotas still allow (room_account.h). While the
// file is written, the mount asks again in the background. A write waits for the master only if it does not seem to
// fit, or briefly if it is the first after a pause. If a volume's size is the only limit, one request serves all
// sessions. A volume's mount also reports its unsealed bytes, so that the master's figure of the usage includes them.
#pragma once

#include <memory>
#include <optional>

#include "client/mount/state/kept_releases.h"

namespace picket::mount {

class Room {
 public:
  using Range = RoomAccount::Range;

  Room(Env& env, NodeTable& nodes, KeptReleases& releases) : env_(env), nodes_(nodes), releases_(releases) {}

  // Gives a new session its account.
  void Begin(Session& session, const proto::FileStatus& file, const proto::Room& room, uint64_t revision);
  static bool Fits(const Session& session, Range write);
  // Asks the master. Returns the quota's refusal, unless the write may fit now or the session is ending.
  Task<Status> Obtain(NodeRef node, std::shared_ptr<Session> session, Range write);
  // The file has not been written for a while, so the quota or its usage may be quite different.
  bool IsOutdated(const Session& session) const;
  // Renews the account, and waits for that up to kRenewalWait.
  Task<> CatchUp(std::shared_ptr<Session> session);
  // For an accepted write.
  void Charge(const std::shared_ptr<Session>& session, Range write);

  // Before the master is asked for the usage of the volume: returns what the sessions will add to that.
  Task<uint64_t> UncountedSize();

 private:
  static constexpr Nanos kValidFor = 1s;
  // A session that relies on the requests of others still asks this often, because its file may get a quota of its own.
  static constexpr Nanos kServedFor = 10s;
  static constexpr Nanos kRenewalWait = 200ms;  // short, because writes to an open chunk need no master
  static constexpr Nanos kReclaimPause = 100ms;
  static constexpr Nanos kRepeatDebtEvery = 10s;  // a new master must be told the debt again
  static constexpr int kMaxQuestions = 3;         // a response is outdated if the mount has sealed a chunk since

  static void Settle(Session& session);
  Task<Status> Ask(std::shared_ptr<Session> session, Range write);
  void NoteAnswer(const Session& session);
  bool IsDue(const Session& session) const;
  void StartRenewal(const std::shared_ptr<Session>& session);
  Task<> Renew(std::shared_ptr<Session> session);
  // Updates the debts of the other sessions under that quota. They may have been sealed since, or estimated too high.
  Task<> ReviewOthers(std::shared_ptr<Session> session, Range write);
  // What the sessions owe to the volume's size. It asks anew for open chunks whose answer is older than `max_age`.
  Task<uint64_t> RecountSizeDebt(Nanos max_age);
  // Runs until the master has been told that nothing is owed.
  Task<> ReportSizeDebt(Client client);

  Env& env_;
  NodeTable& nodes_;
  KeptReleases& releases_;
  QuotaRooms quotas_;
  Signal renewed_{env_};
  std::optional<Mono> size_asked_;  // unset if the last answer had another limit than a volume's size
  bool reporting_ = false;
  bool grown_ = false;  // since the last report
};

}  // namespace picket::mount
