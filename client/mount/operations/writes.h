// The way of written bytes: into a node's buffer, from there to its RandomWriter, and to a commit.
//
// A write returns once its bytes are buffered under an open session. A task gives the buffer to the writer whenever it
// holds a packet's worth. A file that was empty and stays within one packet is put whole when it is committed.
// Another task flushes what stays behind, and syncs it, as the kernel does with dirty pages (I395).
//
// A write that a quota has no room for is refused, and an accepted one is never dropped for a cause that MayPass
// (I396).
#pragma once

#include "client/mount/operations/sessions.h"
#include "client/mount/state/close_groups.h"
#include "client/mount/state/handles.h"

namespace picket::mount {

class Writes {
 public:
  static constexpr uint64_t kMaxFileBytes = uint64_t{1} << 60;

  Writes(Env& env, const Options& options, Counters& counters, NodeTable& nodes, Fence& fence,
         Revalidation& revalidation, Sessions& sessions, Room& room, CloseGroups& close_groups)
      : env_(env),
        options_(options),
        counters_(counters),
        nodes_(nodes),
        fence_(fence),
        revalidation_(revalidation),
        sessions_(sessions),
        room_(room),
        close_groups_(close_groups) {}

  Task<Status> Write(Caller caller, HandleRef handle, uint64_t offset, Buffer bytes, WriteFlags flags);
  // Makes all writes durable. With `close` it also ends the session, so that other clients can write.
  // After a refusal the session stays, and the commit is repeated in the background.
  Task<Status> Commit(NodeRef node, bool close);
  // The same for a call that goes on to change the file. The sole writer waits while the master takes no changes.
  Task<Status> CommitForChange(NodeRef node, bool close);
  // fsync(2). With `data_only` the modification time is stored a moment later.
  Task<Status> Sync(NodeRef node, bool data_only);
  // With `only_grow`, a file that is long enough stays as it is.
  Task<Status> Truncate(Caller caller, NodeRef node, uint64_t length, bool only_grow);
  Task<Status> PunchHole(Caller caller, HandleRef handle, uint64_t begin, uint64_t end);
  // O_TRUNC: also sets the modification time of a file that is empty already.
  Task<Status> Empty(Caller caller, NodeRef node);
  // Before an open for reading and writing. A handle without the locks of the others would make the write-back of
  // their mappings fail in a guarded tree, so the master is asked at once whether the caller may write.
  Task<Status> CheckMayMap(Caller caller, NodeRef node);
  // Stores a mode or access time that waits for the close, before a request that the master judges by the mode.
  Task<Status> StoreAttributes(NodeRef node);
  // Closes the node's new session soon, unless it is written to.
  void CloseIfIdle(const NodeRef& node);
  // Makes the writes durable of a file, or of the files that the mount knows below a directory (I942).
  Task<Status> StoreBelow(NodeRef top);
  // ---- writes_volume.cc
  // Sync for Node::owned. It waits while the cluster refuses the bytes.
  Task<Status> SyncOwned(Caller caller, HandleRef handle, bool data_only);
  // fallocate(2) in a volume: the range counts towards its size, so that writes there cannot fail.
  Task<Status> Reserve(Caller caller, HandleRef handle, uint64_t begin, uint64_t end);
  // Before the sole writer opens a session: begins to close the oldest, and waits if that does not keep up.
  Task<> LimitSessions();

  size_t refused_files() const { return refused_.size(); }

 private:
  static Status CheckFileEnd(uint64_t offset, uint64_t size);

  static constexpr uint64_t kMaxFileBuffer = 8 << 20;
  static constexpr uint64_t kWriterWindowBytes = 8 << 20;  // what a writer that is not called may still hold
  static constexpr size_t kMaxRefusedFiles = 64;           // beyond them no file grows
  static constexpr size_t kClosedForRoom = 8;
  static constexpr Nanos kRetryPeriod = 1s;
  static constexpr Nanos kIdleSessionTimeout = 1s;

  // Whether a call that has failed is to be repeated, which it is after a pause. REQUIRES: it holds no turn.
  Task<bool> OutwaitsReadOnly(NodeRef node, Error cause);
  Task<Status> TruncateOnce(Caller caller, NodeRef node, uint64_t length, bool only_grow);
  Task<Status> EmptyOnce(Caller caller, NodeRef node);
  // Returns when the node has a session with room in its buffer.
  Task<Status> Admit(Caller caller, NodeRef node, bool for_pages);
  // Has others give up their memory. False if that cannot help, because the cluster refuses all that they hold.
  bool Evict();
  // The same as Admit, and the cluster has room for the write. Returns its offset.
  Task<Result<uint64_t>> AdmitWrite(Caller caller, NodeRef node, uint64_t offset, uint64_t size, bool append);
  // The write-back of a mapping has nobody to refuse, so it passes a quota and waits for a session.
  Task<Result<uint64_t>> AdmitPages(Caller caller, NodeRef node, uint64_t offset, uint64_t size);
  Task<Status> WriteZeros(Caller caller, HandleRef handle, uint64_t begin, uint64_t end);
  Task<> ShowToReaders(HandleRef handle, uint64_t offset, uint64_t size, bool misplaced);
  // REQUIRES: all that the writer was given is synced.
  static Task<> PublishSynced(std::shared_ptr<Session> session, bool urgent);
  void Recharge(Session& session);
  // Takes a write that AdmitWrite has just admitted.
  void Accept(const NodeRef& node, uint64_t offset, Buffer bytes);
  static bool IsSmall(const Session& session) {
    if (!session.untouched) return false;
    if (session.length > Extents::kPacketBytes) {
      return session.pending.bytes() == session.length &&
             session.length <= std::min<uint64_t>(kMaxPutPayload, session.writer->status().chunk_size());
    }
    return session.length == 0 || session.Buffers(session.length - 1, session.length);
  }
  static bool ShouldDrain(const Session& session);
  void StartDrain(const NodeRef& node);
  Task<> Drain(NodeTable::Use node, std::shared_ptr<Session> session);
  void StartTending(const NodeRef& node);
  Task<> Tend(std::weak_ptr<Node> node, std::weak_ptr<Session> session);
  Task<> CloseIdle(NodeTable::Use node);

  // These require the node's session_turn.
  // Gives the node a session under exactly the caller's locks (I712).
  Task<Status> OpenInTurn(Caller caller, NodeRef node, bool for_pages);
  Task<Status> HandOver(NodeRef node, std::shared_ptr<Session> session, bool sync_follows = false);
  // Makes what the writer has been given readable. With `sync` it is durable too, and the writer frees its memory.
  Task<Status> FlushWriter(NodeRef node, std::shared_ptr<Session> session, bool sync);
  // Gives the buffer to the writer, and makes it readable.
  Task<Status> FlushAll(NodeRef node, std::shared_ptr<Session> session);
  Task<Status> TendInTurn(NodeRef node, std::shared_ptr<Session> session);
  Task<> FollowOthersTime(NodeRef node, std::shared_ptr<Session> session);
  Task<Status> StoreTime(NodeRef node, std::shared_ptr<Session> session, int64_t mtime_ns);
  Task<Status> StoreAttributesInTurn(NodeRef node);
  Task<Status> CommitInTurn(NodeRef node, bool close);
  Task<Status> CommitOnce(NodeRef node, bool close);
  Task<Status> CommitSession(NodeRef node, std::shared_ptr<Session> session, bool close);
  Task<Status> Store(NodeRef node, std::shared_ptr<Session> session, bool close);
  Task<Status> TruncateInTurn(Caller caller, NodeRef node, uint64_t length);
  // The outcome of a call of the writer. A failure ends the session, and a refusal does not.
  Status Judge(const NodeRef& node, const Session& session, const Status& outcome);

  // ---- writes_volume.cc
  static constexpr size_t kMaxOwnedSessions = 256;  // a takeover recovers each
  static constexpr size_t kClosedAtOnce = 32;
  static constexpr Nanos kOwnedSessionTimeout = 5s;
  Task<> CloseOldest(NodeTable::Use node, std::shared_ptr<Session> session);
  // Makes the chunk of the byte before `end` reach that far. The master has `stored` bytes of it.
  void FillTo(const NodeRef& node, uint64_t end, uint64_t stored);
  Task<Status> FillHoles(Caller caller, NodeRef node, uint64_t begin, uint64_t end);
  // These require the node's session_turn.
  Task<Status> TendOwned(NodeRef node, std::shared_ptr<Session> session);
  // False if the master has to cut the file.
  Task<Result<bool>> ResizeInSession(Caller caller, NodeRef node, uint64_t length);
  // Tells the master of a hole at the end of the file. REQUIRES: the writer has been given everything.
  Task<Status> StoreLength(NodeRef node, std::shared_ptr<Session> session);

  // ---- writes_refused.cc
  void NoteRefusal(const NodeRef& node, Error cause);
  Task<> Retry(NodeTable::Use node, std::shared_ptr<Session> session);
  // A file whose refused bytes must be stored before this one may grow to `end`, or null.
  NodeRef RefusedBefore(const NodeRef& node, uint64_t end) const;
  // Tries once more. Fails only with the refusal.
  Task<Status> StoreRefused(NodeRef node);
  // Ends some of the sessions that have open chunks and are not in use. False if it has ended none.
  Task<bool> CloseOthers();
  bool IsBelow(const Node& node, const Node& top) const;
  // These require the node's session_turn.
  Task<Status> ShrinkRefused(Caller caller, NodeRef node, uint64_t length);
  Task<Status> FenceOwnWriter(NodeRef node, Client client);
  Task<Status> StoreUpTo(NodeRef node, std::shared_ptr<Session> session, uint64_t length);
  void CutBuffer(const NodeRef& node, uint64_t length);

  Env& env_;
  const Options& options_;
  Counters& counters_;
  NodeTable& nodes_;
  Fence& fence_;
  Revalidation& revalidation_;
  Sessions& sessions_;
  Room& room_;
  CloseGroups& close_groups_;
  std::map<NodeId, NodeRef> refused_;  // those that Retry runs for
  size_t closing_ = 0;                 // in CloseOldest
};

}  // namespace picket::mount
