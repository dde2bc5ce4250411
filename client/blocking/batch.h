// A call about many items, whose callbacks use the caller's memory only for as long as the caller waits.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "client/blocking/client_loop.h"
#include "client/blocking/error_map.h"

namespace picket::client {

class BatchCall {
 public:
  explicit BatchCall(size_t items) : state_(std::make_shared<State>(std::vector<bool>(items))) {}

  // These wrap the callbacks that give an item's arguments and take its result. Both get the item's index first.
  template <class Give>
  auto Giving(Give give) const {
    return [state = state_, give](size_t index) -> decltype(give(index)) {
      if (state->CallerHasLeft()) return Fail(Interrupted());
      return give(index);
    };
  }
  template <class Take>
  auto Taking(Take take) const {
    return [state = state_, take](size_t index, auto&&... result) {
      if (state->CallerHasLeft()) return;
      state->taken[index] = true;
      take(index, std::forward<decltype(result)>(result)...);
    };
  }

  // If the wait ends early, the items without a result get the cause. `member` finds the Result within an element.
  template <class T, class Member = std::identity>
  void Run(ClientLoop& loop, const StartTask<void>& start, std::vector<T>* results, Member member = {}) const {
    const auto done = loop.Run<Status>([&](FileSystem& files) { return Perform(state_, start(files)); });
    for (size_t i = 0; !done && i < results->size(); ++i) {
      if (!state_->taken[i]) std::invoke(member, (*results)[i]) = PublicFailure(done.error());
    }
  }

 private:
  struct State {
    bool CallerHasLeft() const { return caller != nullptr && caller->HasLeft(); }
    std::vector<bool> taken;
    Requester* caller = nullptr;
  };
  static Task<Status> Perform(std::shared_ptr<State> state, Task<> task) {
    state->caller = co_await CurrentRequester();
    co_await std::move(task);
    co_return Status();
  }

  const std::shared_ptr<State> state_;
};

}  // namespace picket::client
