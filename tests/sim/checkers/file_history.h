// The system calls that programs have made on one file, one after another. It judges the file as it is stored: in a
// snapshot, or after a takeover or a power cut.
//
//   closed-lost     The file is missing, or lacks bytes or a length from before a close, a sync or a rename.
//   attribute-lost  Its name, mode, owner or a time is from before a call that has changed it.
//   time-reused     Its bytes have changed, and its modification time has not. A backup would skip it.
//
// A call counts if it had returned when the look began, or if the file shows the effect of a later call. So a secret
// that was written after a chmod never appears under the earlier mode. Any other call that had begun when the look
// ended may have taken effect, and a write also in part.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/env/task.h"

namespace picket::sim {

struct FileCall {
  enum class Kind : uint8_t { kCreate, kWrite, kTruncate, kChmod, kChown, kSetTimes, kRename, kSync, kClose };
  Kind kind = Kind::kClose;
  uint64_t number = 0;    // the mode, the offset, the new length, the owner and group, or both times
  std::string text = {};  // the name or the bytes
};

struct StoredFile {
  std::string name;
  uint32_t mode = 0;
  std::string owner;
  std::string group;
  int64_t mtime_ns = 0;
  int64_t atime_ns = 0;
  std::string content;
};

class FileHistory {
 public:
  // What it has found was the file's state at some moment between these two.
  struct Look {
    Nanos begin = {};
    Nanos end = {};
  };
  struct Fault {
    std::string invariant;
    std::string detail;
  };

  // REQUIRES: the call before it has succeeded, and the first one creates the file. No name, time or written bytes
  // are used twice, and a truncation changes the length.
  void Begin(FileCall call, Nanos now) { calls_.push_back({.call = std::move(call), .begun = now}); }
  void Succeed(Nanos now) { calls_.back().succeeded = now; }
  size_t calls() const { return calls_.size(); }

  // `found` is null if the file is missing. It remembers the time and the bytes for later looks.
  std::optional<Fault> Judge(Look look, const StoredFile* found);

 private:
  struct Entry {
    FileCall call;
    Nanos begun = {};
    Nanos succeeded = Nanos::max();
  };
  // Numbers of calls, from the first one on.
  struct Progress {
    size_t stored = 0;   // their bytes must be there
    size_t counted = 0;  // their attributes must be there
    size_t begun = 0;
  };

  Progress ProgressAt(Look look, const StoredFile* found) const;
  std::optional<std::string> WrongContent(Progress progress, const StoredFile& found) const;
  std::optional<std::string> WrongAttribute(Progress progress, const StoredFile& found) const;
  std::optional<std::string> WrongTime(Progress progress, const StoredFile& found) const;

  std::vector<Entry> calls_;
  std::map<int64_t, size_t> content_hashes_;  // by modification time
};

}  // namespace picket::sim
