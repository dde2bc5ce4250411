// The life of a file being written from one position on: a queue of packets, one open chunk at a time, and
// a task that moves them: begin a chunk, send, recover, seal, finish. file_writer.h is its public face.
//
// 1. Bytes leave queue_ only when acknowledged; [acked, written) is always at hand, so a set that goes on
//    from L (acked <= L <= sent, D6) finds every byte after L, also when L falls inside a packet.
// 2. A chunk is begun for its first packet: an empty file has no chunk, an exact multiple of the chunk size
//    no empty tail, and an append that wrote nothing leaves the sealed last chunk as it is.
// 3. While a full chunk is sealed, the caller goes on filling the queue.
// 4. A failure is final and the first one stands. Only D18 names a server as failed.
// 5. A new file that is closed within the limit of its reservation is put whole: nothing is sent before. Full packets
//    wait for that only while further ones follow. When the put fails, nothing has happened. An adopted session does
//    the same at its first flush, because an HDFS client flushes before it closes.
// 6. Only one packet is unacknowledged while the chunkservers are congested (docs/protocol/writes.md, "Congestion").
// Runs on one executor. Its tasks keep it alive; Detach lets them end.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/session/packet.h"
#include "client/core/write/file_writer.h"
#include "client/core/write/idle_watch.h"
#include "client/core/write/writable_chunk.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "proto/client_master.pb.h"

namespace picket {

class RandomWriteChunk;

class WriteSession : public std::enable_shared_from_this<WriteSession> {
 public:
  static constexpr size_t kMaxQueued = WriteWindow::kMin;  // packets not yet acknowledged, without a stream
  static constexpr Nanos kHoldFor = 1s;                    // after the last full packet of a file that may be put

  WriteSession(Env& env, std::shared_ptr<MasterClient> master, std::shared_ptr<SessionKeeper> keeper,
               OpenedSession opened, WriteSessionOptions options);

  // Begins renewals and the moving task.
  void Start();
  // The writer has gone: everything stops, the session is left to its lease.
  void Detach() { file_.Detach(); }
  void set_content_tag(proto::ContentTag tag) { file_.content_tag = std::move(tag); }
  // For the packets that are not acknowledged yet.
  void set_reserve(ReserveBuffers reserve) { reserve_ = std::move(reserve); }
  SessionFile& file() { return file_; }

  static Task<Status> Write(std::shared_ptr<WriteSession> self, Buffer data);
  static Task<Status> Overwrite(std::shared_ptr<WriteSession> self, std::vector<Rewrite> rewrites);
  static Task<Status> Flush(std::shared_ptr<WriteSession> self);
  static Task<Status> Sync(std::shared_ptr<WriteSession> self);
  static Task<Result<proto::FileStatus>> Close(std::shared_ptr<WriteSession> self);
  static Task<Status> Abandon(std::shared_ptr<WriteSession> self);

  // Flush or Sync without the wait: flushed() or durable() will reach end().
  void BeginFlush(bool sync);
  // Close without the wait.
  void BeginClose();
  // File offsets. news() is notified when any of these changes.
  uint64_t end() const { return std::max(written_, begin_); }
  uint64_t flushed() const { return written_ <= begin_ ? begin_ : told_; }
  uint64_t durable() const { return written_ <= begin_ && synced_ >= written_ ? begin_ : std::min(synced_, told_); }
  bool flushing() const { return TellWanted(); }
  // Nothing is sent yet, because the file may still turn out small enough for one put.
  bool holding() const { return may_put_ && hold_bytes_ > 0 && !closing_ && !TellWanted(); }
  bool closed() const { return file_.closed.has_value(); }
  const std::optional<Error>& error() const { return file_.error; }
  Signal& news() { return *news_; }

  // Of this session, without what the file had.
  uint64_t written() const { return written_ - std::min(begin_, written_); }
  uint64_t acknowledged() const { return acked_ - std::min(begin_, acked_); }
  const proto::FileStatus& status() const { return file_.opened.status; }
  const std::vector<std::string>& warnings() const { return file_.warnings; }

 private:
  enum class Step { kWait, kPut, kBegin, kSend, kSync, kTell, kSyncSealed, kRecover, kSeal, kOverwrite, kFinish };
  struct Queued {
    uint64_t index = 0;  // of its chunk
    Packet packet;
  };

  // ---- the caller's side (write_session.cc)
  Status Usable() const;
  static Task<Status> Take(std::shared_ptr<WriteSession> self, Buffer data);
  static Task<Status> FillGap(std::shared_ptr<WriteSession> self);
  // `crcs`: those of the packet, if they are known.
  void CutPartial(std::vector<uint32_t> crcs = {});
  static Task<Status> Await(std::shared_ptr<WriteSession> self, bool (*done)(const WriteSession&, uint64_t),
                            uint64_t target);
  bool QueueHasRoom() const;
  uint64_t PacketStart() const { return written_ - partial_size_; }

  // ---- the moving task (write_session_steps.cc)
  static Task<> Move(std::shared_ptr<WriteSession> self);
  Step NextStep() const;
  Task<Status> Act(Step step);
  Task<> Failed(Step step, Error error);
  Task<Status> BeginChunk();
  Task<Status> Seal();
  Task<Status> Finish();
  void SendNext();
  void Absorb();
  Status Rewind();
  bool IsIdle() const { return queue_.empty() && rewrites_.empty() && !closing_ && !SyncWanted() && !TellWanted(); }
  // For idle_.
  IdleWatch::OpenChunk CurrentChunk() const { return {stream_, index_, stream_ ? stream_->serial() : 0}; }
  Task<> RecoverIdle(std::shared_ptr<const Pipeline> pipeline, Error cause);

  // The chunk at index_ is sealed at that length.
  void Sealed(const proto::WriteGrant& grant, uint64_t length, bool durable);

  // ---- a small file (write_session_put.cc)
  uint64_t BytesToHold() const;
  void StopHolding();
  bool MayPut() const;
  // All of the queue in one buffer.
  Packet JoinQueue();
  Task<Status> Put();

  // ---- a sync that reaches back (write_session_sync.cc)
  Task<Status> SyncSealed();
  Task<Status> SealAgain(proto::ChunkLocation chunk);
  bool HasUnsynced() const { return unsynced_from_ < unsynced_to_; }

  // ---- bytes that are written again (write_session_overwrite.cc)
  Task<Status> OverwriteChunk();
  Task<Result<proto::ChunkLocation>> LocateWritten(uint64_t index) const;

  // ---- endings (write_session.cc)
  void Stop();
  uint64_t ChunkStart() const { return index_ * chunk_size_; }
  bool ChunkFull() const { return stream_ && stream_->acked() == chunk_size_; }
  bool MoreToSend() const { return stream_ && stream_->end() < chunk_size_ && !(closing_ && sent_ == queue_.size()); }
  bool adopted() const { return static_cast<bool>(file_.options.adopted_for); }
  bool SyncWanted() const { return sync_target_ > synced_; }
  bool TellWanted() const { return tell_target_ > told_; }

  Env& env_;
  SessionFile file_;
  const uint64_t chunk_size_;
  const uint64_t begin_;        // the file's end when it was opened
  const std::shared_ptr<Signal> news_;  // anything changed: callers and the moving task look again

  // File offsets: told_ <= acked_ <= written_. They start where the file's last chunk ends, which a truncation inside
  // a hole leaves before begin_: the gap is filled with zeros before the first byte.
  uint64_t written_ = 0;
  uint64_t acked_ = 0;
  uint64_t tell_target_ = 0;
  uint64_t told_ = 0;           // every member knows so much to be acknowledged, or its chunk is sealed
  uint64_t sync_target_ = 0;
  uint64_t synced_ = 0;
  Buffer partial_;              // bytes that do not fill a packet yet, at PacketStart()
  size_t partial_size_ = 0;
  std::deque<Queued> queue_;    // not acknowledged, in file order
  size_t sent_ = 0;             // so many of them are on the wire
  ReserveBuffers reserve_;
  bool congested_ = file_.keeper->congested();

  // The open chunk, when stream_ is set.
  uint64_t index_ = 0;          // of the open chunk, or of the next one
  std::optional<proto::ChunkLocation> reopen_;  // the file's last chunk, until it is begun again
  WritableChunk chunk_{file_, news_, [this] { return Rewind(); }};
  const std::shared_ptr<ChunkStream>& stream_ = chunk_.stream();
  uint64_t unsynced_from_ = 0;  // the chunks in [from, to) may have been sealed without a sync
  uint64_t unsynced_to_ = 0;
  bool may_put_ = false;        // its reserved chunk was not tried yet
  uint64_t hold_bytes_ = BytesToHold();  // 0: full packets are sent at once
  Mono hold_until_;
  bool held_several_ = false;   // so the queue may be longer than congestion allows
  bool closing_ = false;
  IdleWatch idle_{file_, std::bind_front(&WriteSession::CurrentChunk, this),
                  std::bind_front(&WriteSession::RecoverIdle, this)};
  bool found_unreadable_ = false;  // idle_ has asked for the next recovery
  bool postponed_ = false;         // that has failed, and the stream stays broken while the writer is idle

  std::map<uint64_t, std::vector<Rewrite>> rewrites_;  // not applied yet, by chunk and with offsets in it
  std::weak_ptr<RandomWriteChunk> rewriting_;
};

}  // namespace picket
