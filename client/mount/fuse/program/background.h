// Moves the mount's process into the background, while the command that started it waits until it is ready.
#pragma once

#include "common/base/error.h"
#include "common/env/posix/fd.h"

namespace picket::fuse {

class Background {
 public:
  // Forks, and returns only in the child. The parent exits with 0 after Ready, or else as the child does.
  // REQUIRES: the process has one thread.
  static Result<Background> Enter();
  // Leaves the caller's session and lets go of its standard input and output.
  void Ready();
  // Until Ready, poll(2) reports an error on it when the parent has been killed.
  int parent() const { return to_parent_.get(); }

 private:
  posix::UniqueFd to_parent_;
};

// Points a standard descriptor at /dev/null.
void Silence(int fd);

}  // namespace picket::fuse
