// Lets a binding cancel the changes of a call that one of its threads has stopped waiting for.
#pragma once

#include <memory>

namespace picket {
class InterruptibleRequester;
class Requester;
}  // namespace picket

namespace picket::client {

class Cancellation {
 public:
  Cancellation();

  // The calls that this thread makes between the two can be cancelled. REQUIRES: this lives until Exit.
  void Enter() const;
  static void Exit();
  // Any thread. The calls go on to their end, but the master refuses their further changes by name.
  void Cancel() const;

  // Null outside Enter and Exit.
  static Requester* OfThisThread();

 private:
  std::shared_ptr<InterruptibleRequester> requester_;
};

}  // namespace picket::client
