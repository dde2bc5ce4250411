// What mutations and write sessions need to know about the locks under which they are made
// (master/writing/files/held_locks.h). Each answer holds until the next suspension. Runs on the master's executor.
#pragma once

#include <vector>

#include "common/base/error.h"
#include "proto/client_master.pb.h"

namespace picket {

class LockFence {
 public:
  virtual ~LockFence() = default;

  // kStaleLock if one of the caller's locks has ended (I390). kTokenForged for a sequencer that was never issued.
  virtual Status Check(const proto::Caller& caller) const = 0;
  // The caller's locks in this cluster, as a session stores them.
  virtual std::vector<proto::Sequencer> LocksOf(const proto::Caller& caller) const = 0;
  // kStaleLock if that one of them has ended.
  virtual Status CheckHeld(const proto::Sequencer& lock) const = 0;
};

}  // namespace picket
