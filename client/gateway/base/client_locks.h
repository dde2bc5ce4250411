// The locks that a client names in its request, and the advice for one that a lock or a guard has refused (I702).
// The locks of a fenced token or access key are known only to the master. Runs on one executor.
#pragma once

#include <string>
#include <vector>

#include "client/core/file_system.h"

namespace picket::gateway {

class ClientLocks {
 public:
  // Takes the sequencers out of a name such as "ann+SEQUENCER".
  void TakeFromName(std::string* user);
  // Sequencers with spaces or '+' between them.
  void Add(std::string_view text);
  const std::vector<std::string>& sequencers() const { return sequencers_; }

  // Adds the sequencers to `caller`. Fails if one is empty, malformed or of another cluster, or if the master would
  // ignore it. Only the first success asks the master.
  Task<Status> Apply(const FileSystem& files, CallContext* caller);

 private:
  std::vector<std::string> sequencers_;
  bool checked_ = false;
};

// Whether the caller acts under a lock, named or in its credential.
bool IsUnderLock(const CallContext& caller);

// If a guard or an ended lock is the cause, the next step says how such a client carries a lock.
Error WithHadoopLockAdvice(Error error, bool secure);
Error WithWebLockAdvice(Error error, bool secure);

}  // namespace picket::gateway
