// The exit codes of `picket`, documented in picket(1). They never change their meaning.
#pragma once

#include "picket/status.h"

namespace picket::cli {

enum ExitCode : int {
  kExitOk = 0,
  kExitFailure = 1,
  kExitUsage = 2,
  kExitNotFound = 3,
  kExitPermission = 4,
  kExitFenced = 5,
  kExitUnavailable = 6,
  kExitCorrupt = 7,
  kExitPartial = 8,   // some items done, some failed or skipped; or a cluster of which a part is down
  kExitConflict = 9,  // exists, not empty, held by somebody else
  kExitCursorExpired = 10,
  kExitDeletionLimit = 25,  // sync --max-delete, as in rsync
  kExitInterrupted = 130,
};

int ExitCodeOf(client::ErrorKind kind);
// The command runs under a lock that has ended.
inline bool IsLostLock(const client::Error& error) { return error.code == "STALE_LOCK"; }
// The command's further items would fail in the same way, so they are not tried.
inline bool IsHopeless(const client::Error& error) {
  return ExitCodeOf(error.kind) == kExitUnavailable || IsLostLock(error);
}

// What became of the items of one command, and the exit code that says it: of failures alone their
// common code (or kExitFailure), of failures beside successes, or of skipped items, kExitPartial.
class Outcome {
 public:
  void Succeeded() { ++succeeded_; }
  void Skipped() { ++skipped_; }
  void Failed(int exit_code);
  int exit_code() const;
  bool has_failures() const { return failed_ > 0; }

 private:
  int succeeded_ = 0;
  int skipped_ = 0;
  int failed_ = 0;
  int code_ = kExitOk;
};

}  // namespace picket::cli
