// Appends records to a file that many clients append to at once (GFS §3.3). Each record is in the file
// exactly once, at the offset that Append returned, however often it had to be sent; the order of records
// of different calls is whatever the primary made of it.
//
// Append may be called again before it has returned; at most kMaxInFlight records are on their way, further
// callers wait. A record that fails for its own sake (INVALID_ARGUMENT, DEDUP_WINDOW_EXCEEDED) fails alone;
// any other failure is final, and every later call returns it. Destroying an appender that was not closed
// leaves its part of the session to run out. Runs on one executor.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/env/buffer.h"
#include "common/env/task.h"
#include "proto/client_master.pb.h"

namespace picket {

class RecordSession;

class RecordAppender {
 public:
  static constexpr size_t kMaxInFlight = 64;

  RecordAppender(std::shared_ptr<RecordSession> session, bool sync_on_close);
  ~RecordAppender();
  RecordAppender(const RecordAppender&) = delete;

  // Returns the offset of the record's frame in the file, when the record is on every member of its chunk; with
  // `sync`, when it is durable there. 1 to max_record() bytes, which must not change meanwhile.
  Task<Result<uint64_t>> Append(Buffer record, bool sync);
  // kMaxInFlight at a time, each for itself: the answers in their order. They live until the end, and are copied when it
  // is their turn.
  Task<std::vector<Result<uint64_t>>> AppendAll(std::span<const std::string> records, bool sync);
  // What was answered before is seen by every reader from now on, whichever replicas are gone.
  Task<Status> Flush();
  // Waits for what is in flight and leaves the session. The last appender's leaving closes the file. With
  // `sync_on_close`, every answered record is durable on return; kIntegrity: a power cut has taken some.
  Task<Status> Close();

  uint64_t max_record() const;
  // As at the opening.
  const proto::FileStatus& status() const;
  const std::vector<std::string>& warnings() const;

 private:
  std::shared_ptr<RecordSession> session_;
  const bool sync_on_close_;
  bool open_ = true;
};

}  // namespace picket
