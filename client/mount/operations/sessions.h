// Opens a node's write session, and changes a file's length, which needs the session closed. Both wait up to
// Options::busy_timeout for another client's session, and then fail with EBUSY. They end a session that the master has
// opened for this mount although the request failed, as when a late duplicate or a finished recovery has carried it
// out.
#pragma once

#include <set>

#include "client/core/write/write_session.h"
#include "client/mount/operations/room.h"
#include "client/mount/state/revalidation.h"

namespace picket::mount {

class Sessions {
 public:
  Sessions(Env& env, const Options& options, Counters& counters, Attachment& attachment, NodeTable& nodes, Fence& fence,
           Revalidation& revalidation, Room& room)
      : env_(env),
        options_(options),
        counters_(counters),
        attachment_(attachment),
        nodes_(nodes),
        fence_(fence),
        revalidation_(revalidation),
        room_(room) {}

  // These two require the node's session_turn, and that the master has no session of it.
  // `for_pages`: for the write-back of a mapping; see CheckPages.
  Task<Status> Open(Caller caller, NodeRef node, bool for_pages);
  Task<Status> Truncate(Caller caller, NodeRef node, uint64_t length);
  // Whether the node is the empty lock file of a guard. A shell opens that with O_TRUNC before it calls flock(2), and
  // the truncation must neither wait for the lock's holder nor disturb it.
  Task<bool> IsEmptyGuardLock(Caller caller, NodeRef node);
  // Sends a CREATE. If it succeeds, the caller must call Begin without a wait.
  Task<Result<proto::CreateResponse>> Create(Caller caller, proto::CreateRequest request, Client* used);
  // Adopts the session that the master has opened. The node must be in use.
  Status Begin(const NodeRef& node, Client client, OpenedSession opened);
  // A dirty page is written whole. If it was read before another client wrote the file, the node is fenced (I356).
  Status CheckPages(const NodeRef& node);
  proto::SessionLimits limits() const;

 private:
  struct Contention {
    std::optional<Mono> since;
    Nanos delay = 2ms;
  };
  static constexpr Nanos kMaxBusyDelay = 200ms;

  // Returns after a pause if the request of `client` may be repeated.
  Task<Status> WaitIfBusy(NodeRef node, Client client, Error refusal, Contention* contention);

  Env& env_;
  const Options& options_;
  Counters& counters_;
  Attachment& attachment_;
  NodeTable& nodes_;
  Fence& fence_;
  Revalidation& revalidation_;
  Room& room_;
  std::multiset<Mono> creating_;  // when each unanswered CREATE began
};

}  // namespace picket::mount
