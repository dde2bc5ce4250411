// An open chunk of a file that is written at any offset: its packets, sent in order, what is done when they fail, its seal.
//
// 1. A packet either replaces bytes below the chunk's planned end or goes on at it. It leaves ops_ only when
//    acknowledged. When the set goes on from L (D6), what was appended below L is there, and all else that was
//    not acknowledged is sent again in its order: the same bytes, so it may be applied twice.
// 2. At most the stream's window of packets is held, and those of one gap, which share their zeros. These are sent as
//    one (ChunkStream::SendGap).
// 3. A failure that is returned is final. Only D18 names a server as failed.
// 4. A resumable writer keeps what was acknowledged until it is durable, and sends it again if all members have
//    restarted.
// Runs on one executor, in the caller's task. One caller at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "client/core/write/extent.h"
#include "client/core/write/unsynced_bytes.h"
#include "client/core/write/writable_chunk.h"

namespace picket {

class RandomWriteChunk {
 public:
  RandomWriteChunk(SessionFile& file, uint64_t index) : file_(file), index_(index) { ++file_.keeper->random_chunks(); }
  RandomWriteChunk(const RandomWriteChunk&) = delete;
  ~RandomWriteChunk() { --file_.keeper->random_chunks(); }

  // Opens the chunk that is `there` again with all its bytes, or a new one in the hole. kConflict: not beside those that are
  // open; then it may be called again.
  Task<Status> Begin(std::optional<proto::ChunkLocation> there, bool waits_for_servers);
  // Returns when the bytes are on their way. A gap before them is filled with zeros.
  Task<Status> WriteAt(uint64_t at, Buffer data, bool sync_follows = false);
  Task<Status> Flush();
  Task<Status> Sync();
  // Flushes, seals and commits; with `close`, the file is closed in the same batch.
  Task<Status> Seal(bool close);
  // See IdleWatch. Succeeds also if the recovery is postponed.
  Task<Status> RecoverIdle(Error cause);
  // After the file's error is set: whoever waits here returns it.
  void Stop();

  uint64_t index() const { return index_; }
  std::optional<uint64_t> acked() const { return stream_ ? std::optional(acked_) : std::nullopt; }
  // What every member shows to readers, and where the chunk ends with all that it was given.
  uint64_t shown() const { return shown_; }
  uint64_t tail() const { return tail_; }
  // See RandomWriter::Unseen. The range is one of the file.
  void AddUnseen(uint64_t begin, uint64_t end, std::vector<Extent>* unseen) const;
  // Whether every member shows all that the chunk was given below that offset of the file.
  bool ShowsAllBelow(uint64_t end) const;
  uint64_t unsynced_memory() const { return unsynced_.memory(); }
  const std::shared_ptr<ChunkStream>& stream() const { return stream_; }
  bool dirty() const { return dirty_; }
  bool grown() const { return tail_ > sealed_length_; }
  Mono opened_at() const { return opened_at_; }

 private:
  struct Op {
    Packet packet;
    bool overwrite = false;
    uint64_t serial = 0;  // on the present stream; 0: not sent
    uint64_t number = 0;  // in the order of writing; 0: it repeats bytes of unsynced_
  };
  struct Unseen {
    uint64_t number = 0;
    uint64_t offset = 0;
    Buffer bytes;
  };
  using Condition = bool (*)(const RandomWriteChunk&);

  // ---- packets (random_write_packets.cc)
  // Moves packets and repairs the stream until `done`.
  Task<Status> Drive(Condition done);
  Task<Status> Put(uint64_t at, Buffer data, bool sync_follows = false);
  // REQUIRES: it lies wholly below the planned end, or begins there.
  void Queue(Packet packet);
  void QueueZerosUpTo(uint64_t end);
  // Where the packets of a gap that begin at the next unsent one end, in ops_. sent_ if they are too short to pay.
  size_t GapEnd() const;
  void SendGap(size_t end);
  // Sends the next packet or gap.
  void SendNext();
  void Absorb();
  Status Rewind();
  // Puts unsynced_ before the other packets, for a set that goes on from `length`.
  void ResendUnsynced(uint64_t length);
  bool AllSent() const { return sent_ == ops_.size(); }
  // The answer to a later packet may be seen before that to an earlier one.
  bool Flushed() const { return ops_.empty() && !stream_->broken() && stream_->in_flight() == 0; }
  // Overwritten bytes are below what readers see anyway.
  bool Told() const { return stream_->told() >= stream_->acked(); }

  // ---- its life (random_write_chunk.cc)
  // Takes in the grant of stream_, if it is a new one.
  void NoteGrant();

  SessionFile& file_;
  Env& env_ = file_.env;
  const uint64_t index_;
  const std::shared_ptr<Signal> news_ = std::make_shared<Signal>(env_);
  uint64_t sealed_length_ = 0;  // before it was opened
  const Mono opened_at_ = env_.Now();

  WritableChunk chunk_{file_, news_, [this] { return Rewind(); }};
  const std::shared_ptr<ChunkStream>& stream_ = chunk_.stream();
  std::deque<Op> ops_;          // not acknowledged, in the order of writing
  std::deque<Unseen> unseen_;   // of a resumable writer: those, and the ones that lie beyond shown_
  UnsyncedBytes unsynced_;      // of a resumable writer
  proto::WriteGrant granted_;   // the last one
  uint64_t durable_ = 0;        // the length at the last sync or grant
  uint64_t numbered_ = 0;
  uint64_t shown_ = 0;
  size_t sent_ = 0;             // so many of them are on the wire
  uint64_t tail_ = 0;           // where the chunk ends once all of ops_ is applied
  uint64_t acked_ = 0;          // of the chunk
  bool dirty_ = false;          // something was written and not synced
  // Bytes were replaced, acknowledged and not synced. At equal lengths nobody notices when power cuts took them from
  // one member after the other: once all have restarted, no sync vouches for them, unless they are sent again.
  bool replaced_ = false;
  std::optional<Error> doubt_;
  bool sync_wanted_ = false;
  bool tell_wanted_ = false;    // by a flush under way
  uint64_t sync_serial_ = 0;    // of the sync on the wire; 0: none
};

}  // namespace picket
