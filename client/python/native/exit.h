// Ends a process whose interpreter has finished while clients are still at work, as those of daemon threads are.
//
// If OpenSSL was initialised before this module, as by `import hashlib`, its exit handler frees what the clients'
// threads use. That handler cannot be removed, so the process ends before it runs.
#pragma once

#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>

namespace picket::python {

inline std::atomic<int> live_calls_and_handles = 0;

// For on_exit(3), which runs it before the handlers that were registered earlier.
inline void ExitAtOnceIfBusy(int status, void* /*argument*/) {
  if (live_calls_and_handles == 0) return;
  static_cast<void>(std::fflush(nullptr));
  ::_exit(status);
}

}  // namespace picket::python
