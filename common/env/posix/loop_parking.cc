// The part of a Loop that runs while a step is parked (env.h).
#include <algorithm>
#include <iterator>
#include <memory>
#include <system_error>

#include "common/base/mutation.h"
#include "common/env/posix/loop.h"

namespace picket::posix {
namespace {

struct BlockingCall {
  // Any thread. Only the first caller makes the call, so a later one may outlive `function`.
  void Run() {
    if (taken.exchange(true)) return;
    (*function)();
    done = true;
    done.notify_one();
  }

  const std::function<void()>* function = nullptr;
  std::atomic<bool> taken = false;
  std::atomic<bool> done = false;
};

}  // namespace

void Loop::Park(const std::function<void()>& blocking, Nanos patience) {
  if (parked_ || dead_ || stopped_ || !helper_) return blocking();
  const auto call = std::make_shared<BlockingCall>(&blocking);
  try {
    helper_([this, call] {
      call->Run();
      Post([] {});
    });
  } catch (const std::system_error&) {
    call->Run();  // the process may start no more threads
  }
  parked_ = true;
  std::deque<Posted> held;
  for (const Mono end = Now() + patience; !call->done && !stopped_ && Now() < end;) {
    const uint64_t added = vital_timers_.sequence();
    while (Fn fn = vital_timers_.PopDue(Now(), added)) fn();
    for (Posted& posted : std::exchange(ready_, {})) {
      if (posted.ordinary && !PICKET_MUTANT(parked_step_is_atomic)) {
        held.push_back(std::move(posted));
      } else {
        posted.fn();
      }
    }
    const Nanos idle = std::min(end, vital_timers_.Next().value_or(end)) - Now();
    // Not poll_one: inside a handler, it runs completions whose work Asio has not counted yet, which can stop io_.
    if (ready_.empty() && !call->done) io_.run_one_for(idle);
  }
  call->done.wait(false);
  ready_.insert(ready_.begin(), std::make_move_iterator(held.begin()), std::make_move_iterator(held.end()));
  parked_ = false;
  Arm();
}

}  // namespace picket::posix
