// The master's refusals say how the command line runs under a lock. Other interfaces need a further step. Pure.
#pragma once

#include <string_view>

#include "common/base/error.h"

namespace picket {

// No job can take the lock of a mirror or of a volume.
inline bool LockWouldHelp(const Error& error) {
  return error.detail == ErrorDetail::kGuarded && error.subdetail != ErrorDetail::kMirrorDestination &&
         error.subdetail != ErrorDetail::kInVolume;
}

// `how` tells a job inside `picket lock` how to pass the lock on. Errors with other causes stay as they are.
inline Error WithLockAdvice(Error error, std::string_view how) {
  if (error.code == Code::kStaleLock) {
    error.next_step.assign("take the lock again, ").append(how).append(", and start over");
  } else if (LockWouldHelp(error)) {
    error.next_step.append("; inside that command, ").append(how);
  }
  return error;
}

}  // namespace picket
