// Answers that wait until what they tell is durable. All that become so with one commit leave in one turn, so that a
// connection sends them together.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>

#include "common/env/env.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class DurableQueue {
 public:
  DurableQueue(Env& env, MetaStore& store) : env_(env), store_(store) {}

  // Calls `then` with what MetaStore::Durable says of that revision: at once when it is durable. It may be destroyed
  // uncalled together with the queue.
  using Then = std::move_only_function<void(const Status& durable)>;
  void Add(uint64_t revision, Then then);

 private:
  struct Waiting {
    uint64_t revision;
    Then then;
  };
  Task<> Run();

  Env& env_;
  MetaStore& store_;
  std::deque<Waiting> waiting_;  // bounded by the requests that connections may have in flight
  bool running_ = false;
};

}  // namespace picket
