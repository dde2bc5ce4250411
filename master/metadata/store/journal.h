// Where the commits of a group's active master become durable before they reach its own LevelDB.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/error.h"
#include "common/env/task.h"

namespace picket {

// The end of a chain of log entries.
struct LogPosition {
  uint64_t revision = 0;
  uint32_t crc = 0;  // of the last entry
  bool operator==(const LogPosition&) const = default;
};

// A serialised record::LogEntry. The CRC chain covers these very bytes.
struct JournalEntry {
  std::string bytes;
  LogPosition end;
};

class Journal {
 public:
  virtual ~Journal() = default;
  // Returns when the entry is durable, however long that takes. After an error the term is over, and the entry may or
  // may not be in the journal. One call at a time; the entry must outlive it.
  virtual Task<Status> Append(const JournalEntry* entry) = 0;
  // kNotActive unless it is certain that no later term has begun (I154).
  virtual Status CheckTenure() const = 0;
  // kReadOnly while the journal has too little room for new work.
  virtual Status CheckRoom() const = 0;
  // This master's own database cannot keep up with the journal.
  virtual void LocalFailure(Error error) = 0;
  // Its disk is about to be full, so it refuses new work.
  virtual void LocalDiskFull(const Error& refusal) = 0;
};

}  // namespace picket
