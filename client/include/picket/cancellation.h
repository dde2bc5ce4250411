// Cancels the changes of calls that a program has stopped waiting for, so that they cannot undo later ones.
#pragma once

#include <memory>

namespace picket {
class InterruptibleRequester;
}  // namespace picket

namespace picket::client {

class Cancellation {
 public:
  Cancellation();

  // The calls that this thread makes between the two can be cancelled. They do not nest.
  // REQUIRES: this object or a copy of it lives until Exit.
  void Enter() const;
  static void Exit();
  // Any thread. The calls do not end sooner, but their further changes by name fail with the code OVERTAKEN. A change
  // that is on its way may still be made, unless another change of that name comes first. Only a wait for a lock
  // ends early, as if its time were over.
  void Cancel() const;

 private:
  std::shared_ptr<InterruptibleRequester> requester_;
};

}  // namespace picket::client
