// Decides whether the lock that a sequencer names is still held (docs/protocol/fencing.md, "Changes under a lock").
// Runs on the master's executor.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/answer_table.h"
#include "master/metadata/txn/lock_fence.h"
#include "master/writing/files/session_table.h"

namespace picket {

// Empty if the lock is held. The signature is not checked.
Result<std::string> WhyLockHasEnded(const Namespace& names, const SessionTable& sessions, const proto::Sequencer& lock);

class HeldLocks final : public LockFence {
 public:
  using Verify = std::function<Status(const proto::Sequencer&)>;  // TokenKeys::Check

  // Makes itself the fence of `answers` and `sessions`.
  HeldLocks(const Namespace& names, AnswerTable& answers, SessionTable& sessions, std::string cluster, Verify verify);
  HeldLocks(const HeldLocks&) = delete;

  Status Check(const proto::Caller& caller) const override;
  std::vector<proto::Sequencer> LocksOf(const proto::Caller& caller) const override;
  Status CheckHeld(const proto::Sequencer& lock) const override;

 private:
  Status CheckIssued(const proto::Sequencer& lock) const;

  const Namespace& names_;
  const SessionTable& sessions_;
  const std::string cluster_;
  const Verify verify_;
};

}  // namespace picket
