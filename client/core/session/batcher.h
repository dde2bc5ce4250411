// Joins calls that are made in the same turn of the executor into one request. No call waits for later ones.
// Runs on one executor.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/env/one_shot.h"
#include "common/env/sync.h"

namespace picket {

template <class Key, class Item, class Answer>
class Batcher {
 public:
  // Returns one answer for each item, in order.
  using Send = std::function<Task<std::vector<Answer>>(Key, std::vector<Item>)>;
  Batcher(Env& env, Send send) : env_(env), send_(std::move(send)) {}

  // With larger batches, the client and the servers take turns being idle.
  static constexpr size_t kMaxItems = 32;
  static constexpr size_t kMaxBytes = 512 << 10;  // a larger item goes alone

  // Only items with equal keys share a batch. The first caller sends it.
  Task<Answer> Add(Key key, Item item, size_t bytes) {
    std::shared_ptr<Batch>& open = open_[key];
    const bool first = !open || open->items.size() == kMaxItems || open->bytes + bytes > kMaxBytes;
    if (first) open = std::make_shared<Batch>(env_);
    const std::shared_ptr<Batch> batch = open;
    const size_t index = batch->items.size();
    batch->items.push_back(std::move(item));
    batch->bytes += bytes;
    if (first) {
      OneShot<> turn(env_);
      turn.Set();
      co_await turn.Wait();  // what else is ready runs first
      if (const auto at = open_.find(key); at != open_.end() && at->second == batch) open_.erase(at);
      batch->answers = co_await send_(std::move(key), std::move(batch->items));
      batch->answered.NotifyAll();
    } else {
      co_await batch->answered.Wait();
    }
    co_return std::move(batch->answers[index]);
  }

 private:
  struct Batch {
    explicit Batch(Env& env) : answered(env) {}
    std::vector<Item> items;
    size_t bytes = 0;
    std::vector<Answer> answers;
    Signal answered;
  };

  Env& env_;
  const Send send_;
  std::map<Key, std::shared_ptr<Batch>> open_;
};

}  // namespace picket
