// The private mount of `picket lock --mount`. Only descendants of this process can change anything through it.
//
// The mount's process has a session of its own, and a socket as its standard input. It writes one byte there when it is
// ready and one when it has stored everything, and it unmounts when the socket ends, also if this process is killed.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "client/cli/shell/context.h"
#include "common/env/posix/fd.h"

namespace picket::cli {

class JobMount {
 public:
  // With an empty `directory` it does nothing. Construct it before the supervisor, which then keeps the socket open
  // until the job has been stopped. Without the mount, the job would write to the local directory.
  JobMount(Context& context, std::string directory);
  // The descriptor that the supervisor must close, or -1.
  int other_end() const { return other_end_.get(); }

  // Both return 0, or an exit code after they have reported the failure.
  // `fence` is a value of PICKET_FENCE that ends with the job's own lock.
  int Start(std::string fence);
  // Unmounts, also if it is busy, and waits until what was written is stored. Call it before the lock is released.
  int Stop();

 private:
  // Returns an errno.
  int OpenSocket();
  // Starts picket-mount, and gives it `other_end_`. 0 after a failure, which it has reported.
  pid_t Spawn(std::vector<std::string> args);
  bool AwaitByte() const;

  Context& context_;
  const std::string directory_;
  std::string fence_;
  posix::UniqueFd socket_;
  posix::UniqueFd other_end_;
};

}  // namespace picket::cli
