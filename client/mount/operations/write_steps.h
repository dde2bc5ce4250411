// Carries out the steps of write_back_rules.h: from a session's buffer to its RandomWriter, and to the master.
//
// A file that was empty and has stayed small is put whole. A refusal that MayPass is noted in the session, which keeps
// its bytes (I396). Any other failure of the writer kills the node. Every method requires the node's session_turn.
#pragma once

#include <memory>

#include "client/mount/state/close_groups.h"
#include "client/mount/state/fence.h"

namespace picket::mount {

class WriteSteps {
 public:
  WriteSteps(Env& env, Counters& counters, Attachment& attachment, NodeTable& nodes, Fence& fence,
             CloseGroups& close_groups)
      : env_(env),
        counters_(counters),
        attachment_(attachment),
        nodes_(nodes),
        fence_(fence),
        close_groups_(close_groups) {}

  WritePolicy policy() const {
    return {.caches = attachment_.sole_writer(), .waits_for_room = attachment_.sole_writer()};
  }

  // Without a session there is nothing to do, but a dead node fails.
  Task<Status> Take(NodeRef node, WriteStep step);
  // Gives the writer the next part of the buffer.
  Task<Status> HandOver(NodeRef node, std::shared_ptr<Session> session, bool sync_follows = false);
  // Makes what the writer has been given readable. With `sync` it is durable too, and the writer frees its memory.
  Task<Status> FlushWriter(NodeRef node, std::shared_ptr<Session> session, bool sync);
  // Makes the bytes below `length` readable, and leaves the buffer as it is.
  Task<Status> FlushBelow(NodeRef node, std::shared_ptr<Session> session, uint64_t length);
  // Adopts a modification time that another client has set since the last write here, which the close must not undo.
  Task<> FollowOthersTime(NodeRef node, std::shared_ptr<Session> session);
  // The outcome of a call of the writer. A failure ends the session, and a refusal does not.
  Status Judge(const NodeRef& node, Session& session, const Status& outcome = {});

 private:
  Task<Status> Flush(NodeRef node, std::shared_ptr<Session> session);
  Task<Status> Sync(NodeRef node, std::shared_ptr<Session> session);
  Task<Status> End(NodeRef node, std::shared_ptr<Session> session);
  // The first half of Sync and of End. New writes wait until the caller clears Session::committing.
  Task<Status> Store(NodeRef node, std::shared_ptr<Session> session, bool ends);
  // REQUIRES: all that the writer was given is synced.
  static Task<> PublishLength(std::shared_ptr<Session> session, bool urgent);
  Task<Status> StoreTime(NodeRef node, std::shared_ptr<Session> session, int64_t mtime_ns);
  void NoteMemory(Session& session);

  Env& env_;
  Counters& counters_;
  Attachment& attachment_;
  NodeTable& nodes_;
  Fence& fence_;
  CloseGroups& close_groups_;
};

}  // namespace picket::mount
