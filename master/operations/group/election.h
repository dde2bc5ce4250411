// When a standby that has caught up may take over.
#pragma once

#include <optional>
#include <string>

#include "common/rpc/client.h"
#include "master/operations/group/follower.h"
#include "master/operations/group/roster.h"

namespace picket {

class Election {
 public:
  Election(Env& env, const GroupOptions& options, const MemberRoster& roster, std::string group)
      : env_(env),
        options_(options),
        roster_(roster),
        group_(std::move(group)),
        channels_(env, Channel::Peer::kMaster) {}

  // The earliest time to stand if the head stays as it is. A member that is not `fit` lets the others go first.
  Mono StandAt(const JournalView& view, std::optional<Mono> troubled_at, bool fit) const;

  // Before it stands, a candidate asks the other members where their logs end, and then reads the head again. None is
  // waited for longer than a moment.
  bool ShouldAskPeers(const JournalView& view) const;
  Task<> AskPeers(JournalView view);
  // kHistoryLost if a peer had applied something that the journal lacks (I156). REQUIRES: `view` was read after
  // AskPeers.
  Status CheckPeers(const JournalView& view) const;

  // GROUP_STATUS of one member.
  Task<Result<proto::GroupStatusResponse>> Ask(std::string address, bool look_now);

 private:
  Env& env_;
  const GroupOptions& options_;
  const MemberRoster& roster_;
  const std::string group_;
  ChannelPool channels_;
  std::string asked_for_;  // the value of the head
  Mono asked_at_{};
  std::map<std::string, LogPosition> peers_;
};

}  // namespace picket
