// Truncation. The mount ends its session and has the master set the length, so the change is durable when it returns.
// The exception is the sole writer of a volume, which grows a file by a small step by writing zeros, because a database
// may do so at each commit. A file whose bytes the cluster refuses can still be shortened (I396).
#pragma once

#include "client/mount/operations/writes.h"

namespace picket::mount {

class Lengths {
 public:
  Lengths(Env& env, Counters& counters, NodeTable& nodes, Fence& fence, Sessions& sessions, WriteSteps& steps,
          WriteBack& write_back, Writes& writes)
      : env_(env),
        counters_(counters),
        nodes_(nodes),
        fence_(fence),
        sessions_(sessions),
        steps_(steps),
        write_back_(write_back),
        writes_(writes) {}

  // With `only_grow`, a file that is long enough stays as it is.
  Task<Status> Truncate(Caller caller, NodeRef node, uint64_t length, bool only_grow);
  // O_TRUNC: also sets the modification time of a file that is empty already.
  Task<Status> Empty(Caller caller, NodeRef node);

 private:
  Task<Status> TruncateOnce(Caller caller, NodeRef node, uint64_t length, bool only_grow);
  Task<Status> EmptyOnce(Caller caller, NodeRef node);
  bool GrowsByWriting(const Caller& caller, const Node& node, uint64_t length) const;
  // These require the node's session_turn.
  Task<Status> TruncateInTurn(Caller caller, NodeRef node, uint64_t length);
  Task<Status> ShrinkRefused(Caller caller, NodeRef node, uint64_t length);
  Task<Status> FenceOwnWriter(NodeRef node, Client client);
  void CutBuffer(Session& session, uint64_t length);

  Env& env_;
  Counters& counters_;
  NodeTable& nodes_;
  Fence& fence_;
  Sessions& sessions_;
  WriteSteps& steps_;
  WriteBack& write_back_;
  Writes& writes_;
};

}  // namespace picket::mount
