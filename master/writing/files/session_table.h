// Write sessions: who may write which file, under which generation (design §3).
//
// 1. A session row is durable and holds generation, mode, holders and limits; the time of the last renewal
//    is in memory only. After an activation every session counts as just renewed (D11, HDFS-2812).
// 2. Only a holder renews, closes, releases or abandons. The generation is the credential; a session's age
//    alone fences nobody.
// 3. Generations are epoch << 32 | n: the synced epoch row reserves them all. Each session has a new one,
//    and each attempt at recovering it; the caller stores it in the inode in the same batch.
// 4. Sessions of one shared mode have several holders under one generation; every other pair excludes
//    each other (D20).
// 5. While the master recovers the file it is the holder itself, durably (HDFS-1149).
// 6. Every chunk of the file that is unsealed or between two committed sets is among its `open_chunks`.
// 7. What is in memory is what is staged; when the store fails, what may not be durable is read anew (HDFS-17861).
// 8. A mount's session names its attachment until its recovery has finished, and has the attachment's limits.
// 9. A session names the locks under which it was opened until its recovery has finished (I391).
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "master/metadata/events/fencing_log.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/attachment_fence.h"
#include "master/metadata/txn/lock_fence.h"
#include "master/writing/files/end_reasons.h"
#include "proto/common.pb.h"

namespace picket {

// The holder of a session that the master is recovering. No client draws it.
inline constexpr ClientId kRecoveryHolder{1};

class SessionTable {
 public:
  struct Options {
    uint32_t soft_limit_ms = 60'000;     // another client may claim the file after it
    uint32_t hard_limit_ms = 1'200'000;  // the master recovers the file by itself after it
    uint32_t lock_delay_ms = 60'000;
  };
  // `log`, if any, is told of grants, takeovers and refusals.
  SessionTable(Env& env, MetaStore& store, Options options, FencingLog* log = nullptr);

  // After MetaStore::Open: reads every session and lock-delay; see load_rows.h.
  Result<bool> LoadPage(std::string* after);
  void SetAttachments(AttachmentFence* attachments) { attachments_ = attachments; }
  void SetLocks(const LockFence* locks) { locks_ = locks; }
  // Counts every session and attachment as just renewed, after a time in which no renewal could be accepted.
  void RenewAll();

  struct Holder {
    ClientId client;
    std::string writer_id;  // of the logical writer, "" = none given
    Mono renewed;
    std::optional<record::SessionUser> user = {};  // who opened it (session_access.h)
    std::string locked_path = {};                  // of a lock: the path that its sequencer names
    std::optional<proto::Sequencer> sequencer = {};  // of a lock, as it was issued

    // Whether `other` may replace this holder by naming its writer id or client id: the same user, or a superuser.
    bool YieldsTo(const std::optional<record::SessionUser>& other) const;
  };
  struct Session {
    InodeId inode;
    Generation generation;
    proto::SessionMode mode = proto::EXCLUSIVE;
    std::vector<Holder> holders;  // one, unless the mode is shared
    Nanos soft_limit{};
    Nanos hard_limit{};
    bool lock = false;
    Nanos lock_delay{};
    std::vector<ChunkId> open_chunks;  // in the order of their opening
    bool recovering = false;      // the one holder is kRecoveryHolder
    ClientId stalled_holder;      // before the recovery
    std::string reason;           // of the recovery
    bool created = false;         // this session made the file: abandoning it takes the file away
    Generation first_generation;  // the one it was opened with; takeovers and recoveries allocate further ones
    std::optional<Holder> successor;  // during a takeover: gets the session back when the recovery ends
    uint64_t durable_chunks = 0;  // chunks from this index on may have been sealed without a sync
    uint64_t published_length = 0;  // see proto::FileStatus
    bool reserved = false;        // see MayReserve; not stored
    bool evict = false;           // see RequestEviction; not stored
    // Sealed by the master for a snapshot, while the writer takes them for open (chunk_suspender.h).
    std::vector<ChunkId> suspended_chunks;
    uint64_t attachment = 0;      // of the mount that opened it; 0 = none
    std::vector<record::SessionLock> locks;
    std::string replaces;  // of a pending file: the keys::Dentry that it will take; not stored

    ClientId holder() const { return holders.empty() ? ClientId() : holders[0].client; }
    Mono renewed() const;         // the newest of all holders
    bool Holds(ClientId client) const;
    bool HasOpen(ChunkId chunk) const;
    bool HasSuspended(ChunkId chunk) const;
    bool shared() const { return mode != proto::EXCLUSIVE; }
    // Every holder is that logical writer. False for "".
    bool IsOf(std::string_view writer_id) const;
  };
  // The session open on a file, if any.
  std::optional<Session> Find(InodeId inode) const;
  // Also finds the successor of a takeover. Null: that client does not hold the file. Valid until the table changes.
  const Holder* FindHolder(InodeId inode, ClientId client) const;
  bool IsOpen(InodeId inode) const { return sessions_.contains(inode); }
  size_t open_count() const { return sessions_.size(); }
  // Sessions of inodes above `after`, in their order, at most `limit`.
  std::vector<Session> List(InodeId after, size_t limit) const;

  struct Spec {
    InodeId inode;
    ClientId holder;
    std::string writer_id;
    proto::SessionMode mode = proto::EXCLUSIVE;
    proto::SessionLimits limits;  // 0 = the table's
    bool lock = false;
    uint32_t lock_delay_ms = 0;   // 0 = the table's
    bool created = false;
    std::optional<record::SessionUser> user = {};
    std::string locked_path = {};
    uint64_t chunk_count = 0;     // of the file
    uint64_t attachment = 0;      // the caller's
    std::vector<proto::Sequencer> locks = {};  // the session ends with each of them
    std::string replaces = {};                 // see Session

    // Whether it is this holder again: the same client, or the same logical writer of the same user.
    bool Replaces(const Holder& present) const;
  };
  // What a request asks for: kInvalidArgument without a holder, or with a limit, writer id or lock-delay that
  // makes no sense.
  Status CheckSpec(const Spec& spec) const;
  // Sets the spec's attachment and locks to the caller's. REQUIRES: its `lock` is set.
  void SetFences(const proto::Caller& caller, Spec* spec) const;
  // Fills in the table's limits where none are given.
  proto::SessionLimits LimitsOf(const proto::SessionLimits& asked) const;
  // kInvalidArgument, about `whose`.
  static Status CheckLimits(const proto::SessionLimits& limits, std::string_view whose);
  // Never handed out before.
  Generation NewGeneration(InodeId inode);
  // A session of a new generation, into `batch`; the caller stores the generation in the inode in the
  // same batch, and stages it. REQUIRES: none is open; CheckSpec.
  Session Open(Batch* batch, const Spec& spec);
  // One more holder of a shared session, or the same one again. REQUIRES: open, that mode, not recovering.
  Session Join(Batch* batch, const Spec& spec);
  // One holder less; the last one's leaving ends the session. False: nobody of that name was there.
  // Of a lock that was not released: `delayed` begins its lock-delay, also when others still share it.
  bool Leave(Batch* batch, InodeId inode, ClientId holder, bool delayed = false);
  // The master takes the session over, under a new generation; again at each repeat. REQUIRES: open.
  // `by_holder`: the holder has asked for it, so the fencing log gets no takeover.
  Session BeginRecovery(Batch* batch, InodeId inode, std::string reason, bool by_holder = false);
  // A new generation for the same holder. If a chunk is open, this begins a recovery with that holder as the successor.
  // The caller stores the generation in the inode. REQUIRES: open, exclusive, not recovering.
  Session TakeOver(Batch* batch, InodeId inode, std::string reason);
  // Ends the recovery of a takeover: the successor holds the session under a new generation. REQUIRES: there is one.
  Session HandBack(Batch* batch, InodeId inode);
  // The recovery that is under way will close the file. False: there was no successor.
  bool DropSuccessor(Batch* batch, InodeId inode, std::string reason);
  // The writer has sealed the chunk at `index`, which is no longer open. REQUIRES: the session is.
  void NoteSeal(Batch* batch, InodeId inode, ChunkId chunk, uint64_t index, bool durable);
  // Never lowers it. REQUIRES: open.
  Session PublishLength(Batch* batch, InodeId inode, uint64_t length);
  // True once for each session and master, which bounds the reservations of a session.
  bool MayReserve(InodeId inode) { return !std::exchange(sessions_.at(inode).reserved, true); }
  // The chunk is open from now on, or no more. REQUIRES: the session is.
  void AddOpenChunk(Batch* batch, InodeId inode, ChunkId chunk);
  void RemoveOpenChunk(Batch* batch, InodeId inode, ChunkId chunk);
  // The open chunk becomes a suspended one, until it is reopened. REQUIRES: the session is open.
  void Suspend(Batch* batch, InodeId inode, ChunkId chunk);
  // Ends the session, if any. Of a lock that was not released: `delayed` begins its lock-delay.
  void Drop(Batch* batch, InodeId inode, bool delayed = false);

  // Before a Drop that its holder has not asked for: remembers why, if a session is open.
  // `successor`: the generation that replaces the session's, if that is known.
  void NoteEnd(InodeId inode, std::string reason, Generation successor = {}, bool by_holder = false);
  // Adds the event to the fencing log, with the user and writer id of its holder if that has a session on the file.
  void Record(FencingEvent event) const;
  // FencingLog::ExpectRefusal for each holder of the session.
  void ExpectRefusals(const Session& session, ChunkId chunk, uint64_t version) const;
  EndReasons& ends() { return ends_; }
  const EndReasons& ends() const { return ends_; }
  // What is left of a lock-delay; 0 = none. Opening a session of another kind does not end it.
  Nanos LockDelayLeft(InodeId inode) const;
  // The file is gone for good: nothing of it is kept.
  void Forget(Batch* batch, InodeId inode);
  // Examines a page of the lock-delays of files above `after`. Returns the `after` of the next page; 0 if none follows.
  InodeId RemoveEndedDelays(Batch* batch, InodeId after);
  // Open files, among which are all pending overwrites of that name.
  std::set<InodeId> MayReplace(InodeId directory, std::string_view name) const;
  // Whether a file other than `except` may get a name in the directory when it is closed.
  bool HasPendingIn(InodeId directory, InodeId except) const;
  // The files that are known to get a name in the directory when they are closed.
  std::set<InodeId> PendingIn(InodeId directory) const;
  // The file whose session was opened with that generation; 0 if there is none.
  InodeId OfFirstGeneration(Generation generation) const;
  // The exclusive sessions of that client on inodes above `after`, in their order, at most `limit`.
  std::vector<std::pair<InodeId, Generation>> OfHolder(ClientId holder, InodeId after, size_t limit) const;
  // The files whose sessions belong to that attachment, also those in recovery.
  std::vector<InodeId> OfAttachment(uint64_t attachment) const;
  void RenewAttached(uint64_t attachment);

  // Stores the sequencer with the holder that it names. REQUIRES: that holder has the lock.
  void NoteSequencer(Batch* batch, const proto::Sequencer& sequencer);
  // The sessions that were opened under a lock of that file or that path, with their first generations.
  std::vector<std::pair<InodeId, Generation>> OpenedUnder(InodeId lock, const std::string& path) const;
  // kStaleLock if a lock has ended under which the session was opened: by that holder, or by any.
  Status CheckLocks(const Session& session, std::optional<ClientId> holder = {}) const;
  // The holder has stopped writing, so the session no longer ends with its locks. REQUIRES: open.
  void Unbind(Batch* batch, InodeId inode, ClientId holder);

  static constexpr uint32_t kMinLimitMs = 1000;
  static constexpr uint32_t kMaxLimitMs = 24 * 3600 * 1000;
  static constexpr uint32_t kMaxLockDelayMs = 3600 * 1000;
  static constexpr size_t kMaxWriterIdBytes = 256;
  static constexpr size_t kMaxOpenChunks = 64;
  static constexpr size_t kMaxHolders = 1024;  // of one shared session

  // The fence of every step that only the file's writer may take (AddChunk, Grant, CommitSeal, Close,
  // Abandon). kNotFound: no such file; kStaleGeneration: a newer session fenced this one;
  // kNotLeaseHolder: somebody else's session, or none (closed). With token, mark, holder, next step.
  // kStaleAttachment, kStaleLock: the session's attachment has ended, or a lock under which the holder opened it.
  Status CheckWriter(InodeId inode, Generation generation, ClientId holder) const;

  // False: this holder does not have that session any more.
  bool Renew(InodeId inode, Generation generation, ClientId holder);

  // Sessions that no holder has renewed for their soft / hard limit.
  enum class Limit { kSoft, kHard };
  struct Overdue {
    size_t count = 0;
    InodeId oldest;
    Mono oldest_renewed;

    // Adds the session if it is past that limit.
    void Count(const Session& session, Limit which, Mono now);
  };
  // With too many sessions to count in one step, it returns what the last recovery scan passed to NoteExpired.
  Overdue Expired(Limit which) const;
  void NoteExpired(Overdue soft, Overdue hard) {
    past_soft_limit_ = soft;
    past_hard_limit_ = hard;
  }
  bool PastSoftLimit(const Session& session) const { return env_.Now() - session.renewed() >= session.soft_limit; }
  // Has the recovery scan end a session that is past its soft limit, unless it is renewed first. True if it is about to end.
  bool RequestEviction(InodeId inode);

  const Options& options() const { return options_; }

 private:
  struct Delayed {
    Nanos delay{};
    Mono begun;
  };
  Status CheckAttached(const Session& session) const;
  void EndSilentAttachment(Batch* batch, const Session& session);
  static void Bind(const Spec& spec, Session* session);
  // Ends the locks that were taken on the spec's path while it led to other files.
  void EndMovedLocks(Batch* batch, const Spec& spec);
  void IndexLocks(const Session& session, bool add);
  Status JudgeWriter(InodeId inode, Generation generation, ClientId holder) const;
  void RecordGrant(const Session& session, ClientId holder) const;
  std::string ReadReplaced(InodeId inode) const;
  void KeepRow(InodeId inode, const record::Session& row);
  Status Reread(InodeId inode);
  // The session with the last RenewAll applied, as Find and List return it.
  Session WithRenewal(Session session) const;
  void Put(Batch* batch, const Session& session);
  void Keep(const Session& session);
  void Erase(InodeId inode);
  void Delay(Batch* batch, const Session& session);

  Env& env_;
  MetaStore& store_;
  Options options_;
  FencingLog* const log_;
  AttachmentFence* attachments_ = nullptr;
  const LockFence* locks_ = nullptr;
  uint32_t last_generation_ = 0;  // of this epoch
  std::map<InodeId, Session> sessions_;
  std::set<std::pair<std::string, InodeId>> of_replaced_;
  std::map<Generation, InodeId> of_first_generation_;
  std::set<std::pair<ClientId, InodeId>> of_holder_;                 // of exclusive sessions
  std::set<std::pair<uint64_t, InodeId>> of_attachment_;
  std::set<std::pair<InodeId, InodeId>> under_lock_;  // by the lock's file
  std::set<std::pair<std::string, InodeId>> under_path_;
  std::set<std::pair<std::string, InodeId>> of_locked_path_;
  std::map<InodeId, Delayed> delays_;
  Mono all_renewed_ = Mono::min();  // the last RenewAll
  Overdue past_soft_limit_;
  Overdue past_hard_limit_;
  EndReasons ends_;
};

}  // namespace picket
