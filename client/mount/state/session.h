// The write session that this mount holds on a file, with the bytes that it has accepted and not yet stored.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "client/core/length_publisher.h"
#include "client/mount/state/attachment.h"
#include "client/mount/state/extents.h"
#include "client/mount/state/room_account.h"
#include "client/mount/state/write_back_rules.h"

namespace picket::mount {

struct Session {
  Client client;  // of its first writer
  std::shared_ptr<RandomWriter> writer;
  std::optional<LengthPublisher> publisher;
  uint64_t generation = 0;

  // The bytes.
  uint64_t length = 0;  // of the file, with all writes
  Extents pending;
  std::optional<Extent> in_hand;   // taken from `pending`: the writer is sending it, or has refused it
  uint64_t unflushed_bytes = 0;    // given to the writer, and perhaps not yet readable
  uint64_t uncommitted_bytes = 0;  // not yet durable
  uint64_t charged_bytes = 0;      // its share of Counters::buffered_bytes
  bool untouched = false;          // the file was empty, and the writer has been given nothing
  bool overwrites = false;         // a write that is not yet durable has replaced bytes

  // The attributes.
  int64_t mtime_ns = 0;         // to be set when it is closed
  int64_t stored_mtime_ns = 0;  // what the master was last told
  int64_t ctime_ns = 0;         // for the sole writer; the master's changes when the bytes arrive there
  int64_t written_ns = 0;       // of the last write; 0: there was none
  // The master's time as seen after `mtime_ns` was last set. If it changes, another client has set a later one.
  std::optional<int64_t> seen_mtime_ns;
  std::optional<int64_t> atime_ns;  // during WriteBack::EndWithTimes

  // What the cluster refuses for now.
  std::optional<Error> refusal;        // until a commit succeeds
  std::optional<Error> close_refusal;  // the session should have ended

  // The work in progress.
  Mono last_write;
  std::optional<Mono> oldest_write;  // the first write whose modification time the master lacks
  std::optional<ScopedTimer> idle;   // ends a session that nobody has written to
  bool ticking = false;              // WriteBack::Tick runs
  bool draining = false;             // WriteBack::Drain runs
  bool streaming = false;            // it has sent a full packet since the last tick
  bool evicting = false;             // the mount needs its memory
  bool committing = false;           // writes must wait
  bool cutting = false;              // the master is ending the session for a truncation

  // For quotas (room.h). The account ends with the session.
  std::unique_ptr<RoomAccount> room;
  Mono room_asked;
  bool renewing_room = false;

  WriteState state() const;
  // The whole file is in the buffer, and one request can put it.
  bool IsSmall() const;
  void SetTime(int64_t time_ns) {
    mtime_ns = time_ns;
    seen_mtime_ns.reset();
  }
  // For a change of the content.
  void Touch(int64_t now_ns) { SetTime(ctime_ns = now_ns); }
  // Of the bytes that the writer has not taken. Later extents replace earlier ones.
  bool HasBuffered() const { return in_hand || !pending.empty(); }
  bool Buffers(uint64_t begin, uint64_t end) const;
  std::vector<Extent> Buffered(uint64_t begin, uint64_t end) const;
  // Brings the mount's count of its memory up to date.
  void Recharge(Counters* counters);
};

}  // namespace picket::mount
