// The life of a file being written at any offset: which of its chunks are open, and how it ends. random_writer.h is its
// public face.
//
// 1. Only the chunk that was written last has packets on their way.
// 2. One that the writer leaves is sealed if it has grown: the file's length is never ahead of bytes that may still be
//    lost. So is one that the writer has run out of, at its end. Others stay open for its return: to seal a chunk and to
//    open it again costs as much as twenty small writes.
// 3. They stay for kStay, as nobody repairs an open chunk, and are bounded, as each has a connection.
// 4. A failure is final and the first one stands, unless the file Survives it.
// Runs on one executor, in the caller's task; renewals and the sealing of old chunks go on beside it. One caller at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <vector>

#include "client/core/write/idle_watch.h"
#include "client/core/write/random_write_chunk.h"

namespace picket {

class ChunkPuts;

class RandomWriteSession : public std::enable_shared_from_this<RandomWriteSession> {
 public:
  static constexpr uint64_t kMaxFileBytes = uint64_t{1} << 60;  // the master gives no chunk beyond
  static constexpr size_t kMaxOpen = 64;
  static constexpr size_t kMaxOpenOfClient = 256;
  static constexpr size_t kSealedAtOnce = 8;  // each moves a redo file into place, perhaps on the same disk
  static constexpr Nanos kStay = 20s;

  // `waits_for_servers`: a lack of live chunkservers, or safe mode, is waited out for up to `options.patience`.
  RandomWriteSession(Env& env, std::shared_ptr<MasterClient> master, std::shared_ptr<SessionKeeper> keeper,
                     ChunkPuts& puts, OpenedSession opened, WriteSessionOptions options, bool waits_for_servers);

  // Begins renewals.
  void Start() {
    file_.StartRenewing(weak_from_this());
    idle_.Start(weak_from_this());
  }

  static Task<Status> WriteAt(std::shared_ptr<RandomWriteSession> self, uint64_t offset, Buffer data,
                              bool sync_follows);
  static Task<Result<proto::FileStatus>> Close(std::shared_ptr<RandomWriteSession> self);
  // Runs `step` when nothing else does. Its failure ends the session, and a lost one is explained.
  static Task<Status> InTurn(std::shared_ptr<RandomWriteSession> self, Task<Status> step);
  // Steps for InTurn.
  Task<Status> FlushLast();
  Task<Status> SyncAll();
  Task<Status> Whole(Buffer content, bool close);

  SessionFile& file() { return file_; }
  std::optional<uint64_t> OpenLength(uint64_t index) const;
  // See RandomWriter.
  std::optional<uint64_t> ShownLength(uint64_t index) const;
  bool HasOpenChunk() const { return !chunks_.empty(); }
  uint64_t ShownEnd() const;
  uint64_t GivenEnd() const;
  uint64_t GivenLength(uint64_t index) const;
  std::vector<Extent> Unseen(uint64_t begin, uint64_t end) const;
  bool ShowsAllBelow(uint64_t end) const;
  uint64_t UnsyncedMemory() const;
  uint64_t written() const { return written_; }

 private:
  static Task<> WatchAges(Env* env, std::weak_ptr<RandomWriteSession> weak);
  void Stop();
  // For idle_. The other open chunks are sealed soon anyway.
  IdleWatch::OpenChunk LastChunk() const;
  Task<> RecoverIdle(std::shared_ptr<const Pipeline> pipeline, Error cause);
  uint64_t EndBy(uint64_t (RandomWriteChunk::*length)() const) const;

  // ---- steps
  Task<Status> Write(uint64_t offset, Buffer data, bool sync_follows = false);
  Task<Status> SealOld();
  Task<Status> RecoverLast(std::shared_ptr<const Pipeline> pipeline, Error cause);
  Task<Status> Finish();
  Task<std::optional<proto::WriteGrant>> Reservation();

  // The chunk of that byte is open, and the last of chunks_.
  Task<Status> Reach(uint64_t offset);
  Task<Status> Open(uint64_t index);
  Task<Status> SealFirst(size_t count);
  Task<Status> SealRefused();

  Env& env_;
  ChunkPuts& puts_;
  SessionFile file_;
  const bool waits_for_servers_;
  uint64_t written_ = 0;
  uint64_t chunk_count_ = file_.opened.status.chunk_count();  // no chunk from this index on has been asked for
  uint64_t position_ = 0;               // behind the last write
  std::list<RandomWriteChunk> chunks_;  // that are open, in the order of their last writes
  FifoLock turn_{env_};
  std::optional<proto::ChunkLocation> put_;  // the first chunk, from its put until another one or itself is opened
  std::optional<uint64_t> refused_;          // the index of a new chunk that the master has refused for now
  bool watched_ = false;
  IdleWatch idle_{file_, std::bind_front(&RandomWriteSession::LastChunk, this),
                  std::bind_front(&RandomWriteSession::RecoverIdle, this)};
};

}  // namespace picket
