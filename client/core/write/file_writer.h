// A file being written: sequential bytes, acknowledged by every member of the current chunk's set.
//
// One caller at a time. After the first failure every call returns that failure; a fencing refusal
// (STALE_*) is final: somebody else has the file. Destroying a writer that was neither closed nor
// abandoned stops its renewals and leaves the session to run out.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/session/reserve_buffers.h"
#include "common/base/error.h"
#include "common/env/buffer.h"
#include "common/env/task.h"
#include "proto/client_master.pb.h"

namespace picket {

class WriteSession;

// New bytes for a range that a writer has written before.
struct Rewrite {
  uint64_t offset = 0;
  Buffer bytes;
};

class FileWriter {
 public:
  explicit FileWriter(std::shared_ptr<WriteSession> session);
  ~FileWriter();
  FileWriter(const FileWriter&) = delete;

  // Takes all of `data`, which must not change afterwards, or fails. Returns when it is in the bounded
  // send queue, not when it is acknowledged.
  Task<Status> Write(Buffer data);
  // Applies the rewrites in their order, after all earlier writes, and returns when they are durable. Write goes on at
  // the end. kInvalidArgument, which leaves the writer usable: it appends, or a range is beyond what it has written.
  Task<Status> Overwrite(std::vector<Rewrite> rewrites);
  // Every byte written so far is applied on every member, so a crash of any process loses none.
  Task<Status> Flush();
  // Flush, and durable on every member.
  Task<Status> Sync();
  // Flush, seal, and close at the master. Success: the master has the sealed length of every chunk, and
  // an overwrite has taken the old file's name.
  Task<Result<proto::FileStatus>> Close();
  // Close, with rules for the name. kUnsupported, which leaves the writer usable: name_state() is unset.
  struct Replaced {
    proto::FileStatus status;
    proto::ReplaceOutcome outcome;
  };
  Task<Result<Replaced>> CloseReplacing(proto::ReplaceRules rules);
  // For the close of a file from Bucket::Create.
  void set_content_tag(proto::ContentTag tag);
  // Bounds the send queue further.
  void set_reserve(ReserveBuffers reserve);
  // Gives the file up: its name (of a new file) and chunks go. Also after a failed write.
  Task<Status> Abandon();

  uint64_t bytes_written() const;
  uint64_t bytes_acknowledged() const;
  // As at Create.
  const proto::FileStatus& status() const;
  // Also as at Create. Unset without publish_at_close.
  const std::optional<proto::NameState>& name_state() const;
  // "2 live servers for a goal of 3", …
  const std::vector<std::string>& warnings() const;

 private:
  std::shared_ptr<WriteSession> session_;
};

}  // namespace picket
