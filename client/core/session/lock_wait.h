// One call's wait for a lock, between its OPEN_FILE requests (docs/protocol/fencing.md, "Waiting for a lock").
// Runs on one executor.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "client/core/session/master_client.h"
#include "common/env/env.h"
#include "proto/client_master.pb.h"

namespace picket {

class LockWait {
 public:
  // `timeout` limits each request. `is_wanted` is asked ten times a second, and its first false cancels the wait.
  LockWait(Env& env, std::shared_ptr<MasterClient> master, Nanos wait, Nanos timeout, std::function<bool()> is_wanted);

  // Before each attempt. Once the time is over, the attempt is the last and gives up the place.
  void Prepare(proto::OpenRequest* request) const;
  // Returns when the next attempt is due. Fails with `refusal` if the wait is cancelled.
  Task<Status> AwaitTurn(Error refusal);

 private:
  struct Poll;
  static Task<> SendPoll(std::shared_ptr<MasterClient> master, proto::WaitLockRequest request, Mono deadline,
                         std::shared_ptr<Poll> poll);
  Task<> AwaitInQueue();
  Task<> Pause(Nanos pause);
  proto::WaitLockRequest Request() const;
  bool IsCancelled();

  Env& env_;
  const std::shared_ptr<MasterClient> master_;
  const Mono end_;
  const Nanos timeout_;
  const std::function<bool()> is_wanted_;
  const uint64_t id_;
  uint64_t position_ = 0;
  int refusals_ = 0;
  bool cancelled_ = false;
};

}  // namespace picket
