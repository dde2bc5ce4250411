// A file that exists, written at any offset: bytes are replaced, appended, or leave a hole that reads as zeros.
//
// 1. Each 64 KiB block of a chunk is old or new on every replica, whatever happens in between; what one
//    WriteAt covers is not one step.
// 2. Before a write goes to another chunk, all before it are acknowledged, and what made a chunk longer is durable.
//
// One caller at a time. After the first failure every call returns that failure; a fencing refusal (STALE_*)
// is final: somebody else has the file. What was written before stays. Destroying a writer that was not closed
// stops its renewals and leaves the session to run out.
//
// A writer with WriteSessionOptions::resumable survives an error that MayPass, and failure() stays unset. It keeps what
// earlier calls gave it, and the refused call can be repeated. A refused WriteAt may have taken a part of its bytes.
// It also keeps all bytes until they are durable, so that power cuts lose none. Its caller bounds them with Sync.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/write/extent.h"
#include "common/base/error.h"
#include "common/env/buffer.h"
#include "common/env/task.h"
#include "proto/client_master.pb.h"

namespace picket {

class RandomWriteSession;

class RandomWriter {
 public:
  explicit RandomWriter(std::shared_ptr<RandomWriteSession> session);
  ~RandomWriter();
  RandomWriter(const RandomWriter&) = delete;

  // Takes all of `data`, which must not change afterwards, or fails. Returns when it is on its way, not when it
  // is acknowledged. A gap inside the chunk is filled with zeros. With `sync_follows`, the last packet waits for the
  // next call, so that a Sync can travel with it.
  Task<Status> WriteAt(uint64_t offset, Buffer data, bool sync_follows = false);
  // Everything written so far is applied on every member, so a crash of any process loses none.
  Task<Status> Flush();
  // Flush, and durable on every member.
  Task<Status> Sync();
  // Flush, seal, and close at the master.
  Task<Result<proto::FileStatus>> Close();
  // WriteAt(0), and then Close or Sync, with one PUT_CHUNK if possible.
  // REQUIRES: the file is empty, nothing was written, and `content` has 1 to kMaxPutPayload bytes.
  Task<Status> WriteWhole(Buffer content, bool close);
  // Does what the destructor does. A call in progress fails, and sends no further bytes.
  void Abandon();
  // The modification time that closing sets. 0: the master's clock.
  void set_mtime_ns(int64_t mtime_ns);
  // What else it sets. Needs the master's feature ROUTES.
  void set_attributes(const proto::ClosingAttributes& attributes);

  // Why the writer has failed, if it has. It may fail between calls.
  const std::optional<Error>& failure() const;
  // Locations of the file's chunks from before this revision of the master are outdated.
  uint64_t revision() const;
  // The acknowledged length of a chunk that this writer has open.
  std::optional<uint64_t> OpenLength(uint64_t index) const;
  bool HasOpenChunk() const;
  // How much of an open chunk, and of the file, every replica shows to readers.
  std::optional<uint64_t> ShownLength(uint64_t index) const;
  uint64_t ShownEnd() const;
  // The length of the file with all that the writer has taken.
  uint64_t GivenEnd() const;
  // The same of one chunk; 0 unless it is open.
  uint64_t GivenLength(uint64_t index) const;
  // Of a resumable writer: the bytes in [begin, end) that it has taken, and that a replica may not show yet, or may lose.
  // Later ones replace earlier ones.
  std::vector<Extent> Unseen(uint64_t begin, uint64_t end) const;
  // Of a resumable writer: whether every replica shows all that it has taken below `end`.
  bool ShowsAllBelow(uint64_t end) const;
  // What a resumable writer holds for bytes that are acknowledged, and not yet durable.
  uint64_t UnsyncedMemory() const;
  uint64_t bytes_written() const;
  // As at the open.
  const proto::FileStatus& status() const;
  const std::vector<std::string>& warnings() const;

 private:
  std::shared_ptr<RandomWriteSession> session_;
};

}  // namespace picket
