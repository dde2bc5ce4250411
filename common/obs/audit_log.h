// The audit log: a file of JSON lines (docs/operations/audit.md).
//
// Writing never waits for the disk. Lines are queued, and stay queued while the file cannot be written. A line that
// does not fit into the queue is dropped and counted, and the count is logged in its place. Runs on one executor.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/env/env.h"
#include "common/env/sync.h"

namespace picket {

class Config;
class MetricsPage;

struct AuditOptions {
  void Bind(Config* config, const char* path_help);

  std::string path = {};  // empty: nothing is logged
  uint64_t rotate_bytes = 256 << 20;
  int64_t keep = 10;  // rotated files
  size_t queue_bytes = 32 << 20;
};

// Members of a JSON object. Keys are not escaped.
class AuditFields {
 public:
  static constexpr size_t kMaxTextBytes = 8192;

  // `value` may hold any bytes. An empty one is left out, and a long one is abbreviated.
  AuditFields& Text(std::string_view key, std::string_view value);
  AuditFields& Number(std::string_view key, uint64_t value);
  AuditFields& Flag(std::string_view key, bool value);
  AuditFields& Add(const AuditFields& other);
  void Reserve(size_t bytes) { json_.reserve(bytes); }
  // Each member follows a comma.
  const std::string& json() const { return json_; }

 private:
  void Member(std::string_view key, std::string_view value, bool quoted);
  std::string json_;
};

// No member may hold a password, a key or a whole token.
struct AuthenticationFailure {
  std::string_view protocol = {};  // "rpc", "data" or "webhdfs"
  std::string_view method = {};    // such as "token", "kerberos" or "certificate"
  std::string_view user = {};      // as claimed, if known
  std::string_view address = {};   // of the client
  std::string_view reason = {};
};

class AuditLog {
 public:
  AuditLog(Env& env, AuditOptions options) : env_(env), options_(std::move(options)), hurry_(env), idle_(env) {}

  bool enabled() const { return !options_.path.empty(); }
  // Checks that the file can be opened, so that a wrong setting stops the start. A full disk does not.
  Task<Status> Open();
  // Queues a line with the time and `fields`.
  void Write(const AuditFields& fields);
  void AuthenticationFailed(const AuthenticationFailure& failure);
  // Returns when the queued lines are durable, or after a second.
  Task<> Flush();

  uint64_t dropped() const { return dropped_; }
  // Why the last write failed, if it did.
  const Status& problem() const { return problem_; }
  void Measure(MetricsPage* page) const;

 private:
  void Queue(const AuditFields& fields);
  Task<> Drain();
  // Moves lines from `writing_` to the file, as many as fit, or rotates a full file.
  Task<Status> WriteSome();
  Task<Status> Rotate();

  Env& env_;
  const AuditOptions options_;
  std::string queue_;
  Buffer writing_;  // older than `queue_`
  int64_t prefix_ms_ = -1;
  std::string prefix_;  // the start of a line at that time
  uint64_t lines_ = 0;
  uint64_t dropped_ = 0;
  uint64_t unreported_ = 0;  // dropped since the last line in `queue_`
  Status problem_;
  bool draining_ = false;
  int flushes_ = 0;
  Signal hurry_;
  Signal idle_;
};

}  // namespace picket
