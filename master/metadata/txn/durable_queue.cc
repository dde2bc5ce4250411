#include "master/metadata/txn/durable_queue.h"

#include <algorithm>
#include <utility>

namespace picket {

void DurableQueue::Add(uint64_t revision, Then then) {
  if (revision <= store_.durable_revision()) return then(Status());
  if (waiting_.empty() || waiting_.back().revision <= revision) {
    waiting_.push_back({revision, std::move(then)});
  } else {
    waiting_.insert(std::ranges::upper_bound(waiting_, revision, {}, &Waiting::revision), {revision, std::move(then)});
  }
  if (running_) return;
  running_ = true;
  env_.Spawn(Run());
}

Task<> DurableQueue::Run() {
  while (!waiting_.empty()) {
    const uint64_t revision = waiting_.front().revision;
    const Status durable = co_await store_.Durable(revision);
    // After a failure all that wait are told in this turn: their revisions may come again, for others.
    const uint64_t last = durable ? std::max(revision, store_.durable_revision()) : revision;
    while (!waiting_.empty() && waiting_.front().revision <= last) {
      Waiting next = std::move(waiting_.front());
      waiting_.pop_front();
      next.then(durable);
    }
  }
  running_ = false;
}

}  // namespace picket
