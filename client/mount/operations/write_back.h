// The one way by which accepted bytes leave the mount. It turns calls and the passing of time into the
// events of write_back_rules.h, and has WriteSteps take the step that those rules choose.
//
// A session has up to two background tasks. Drain sends packets as soon as they are full, and Tick periodically sends
// the rest, as the kernel does with dirty pages. No step waits for free space, so other calls get the session_turn
// between two attempts.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "client/mount/operations/write_steps.h"

namespace picket::mount {

class WriteBack {
 public:
  static constexpr uint64_t kMaxFileBuffer = 8 << 20;
  static constexpr Nanos kRetryPeriod = 1s;

  WriteBack(Env& env, const Options& options, Counters& counters, NodeTable& nodes, Fence& fence, WriteSteps& steps)
      : env_(env), options_(options), counters_(counters), nodes_(nodes), fence_(fence), steps_(steps) {}

  WritePolicy policy() const { return steps_.policy(); }
  // The files whose bytes or close the cluster has refused. One may stay here for a tick after that has passed.
  const std::map<NodeId, NodeRef>& refused() const { return refused_; }

  // Takes the step that the event calls for. After a refusal the session stays, and the step is repeated in the
  // background. The call then waits or fails, as the policy says. `wrote`: see WriteFacts.
  Task<Status> On(Caller caller, NodeRef node, WriteEvent event, bool wrote = true);
  // The same for every file that the mount knows at or below `top`, or for all files if that is null (I942).
  Task<Status> OnAll(Caller caller, NodeRef top, WriteEvent event);
  // Before the rename or link of `source`, which is null if no node has `name`. Fails if a file at or below it has lost
  // writes, and the program that has it open has not been told yet. The new name would publish a part of it (I942).
  Status CheckNothingLost(const NodeRef& source, const Node::Name& name) const;
  // Ends the session, so that other clients can write. It never waits for room.
  Task<Status> End(NodeRef node);
  // Stores buffered bytes and the file's times in one step, which saves a request. False: the times are not set.
  Task<bool> EndWithTimes(NodeRef node, std::optional<int64_t> atime_ns, int64_t mtime_ns);
  // Tries once more to store refused bytes. Fails only with the refusal.
  Task<Status> StoreRefused(NodeRef node);
  // Whether the failed call should be repeated, because the policy is to wait for free space or for the end of safe
  // mode. If so, it pauses first. REQUIRES: the caller does not hold the session_turn.
  Task<bool> Outwaits(NodeRef node, Error cause, bool needs_room = true);

  // After a write has entered the session's buffer.
  void Accepted(const NodeRef& node);
  // Ends the node's new session soon, unless it is written to.
  void EndUnlessWritten(const NodeRef& node);
  // Has the sessions give up their memory. False if that cannot help, because the cluster refuses all that they hold.
  bool Evict();

  // REQUIRES: the node's session_turn.
  Task<Status> TakeInTurn(NodeRef node, WriteStep step);

 private:
  static constexpr Nanos kUnwrittenTimeout = 1s;
  // The sole writer keeps sessions open to save requests. But its successor must recover each of them, and open chunks
  // are not re-replicated. So they end when they have been idle for this long, or for one tick if there are too many.
  static constexpr Nanos kCachedTimeout = 5s;
  static constexpr size_t kMaxCachedSessions = 256;
  static constexpr size_t kEndedForRoom = 8;

  // REQUIRES: the node has a session.
  WriteFacts FactsOf(const Node& node) const;
  WriteStep StepFor(const Node& node, WriteEvent event, bool wrote = true) const;
  // Notes a refusal, and starts the ticks if the session needs them.
  void Watch(const NodeRef& node);
  Task<> Tick(std::weak_ptr<Node> weak_node, std::weak_ptr<Session> weak_session);
  void StartDrain(const NodeRef& node);
  Task<> Drain(NodeTable::Use node, std::shared_ptr<Session> session);
  Task<> EndUnwritten(NodeTable::Use node);
  // Ends some of the sessions that have open chunks and are not in use. False if it has ended none.
  Task<bool> EndOthers();
  bool IsBelow(const Node& node, const Node& top) const;

  Env& env_;
  const Options& options_;
  Counters& counters_;
  NodeTable& nodes_;
  Fence& fence_;
  WriteSteps& steps_;
  std::map<NodeId, NodeRef> refused_;
};

}  // namespace picket::mount
