// Tells a slow cluster from a silent one, so that a stop waits for as long as data moves.
//
// While it lives it is the observer of the Env's calls. Renewals and grants are no progress, because they succeed also
// when no chunkserver takes a byte.
#pragma once

#include <vector>

#include "common/env/env.h"
#include "common/rpc/call_observer.h"

namespace picket::mount {

class ProgressWatch final : public CallObserver {
 public:
  ProgressWatch(Env& env, Nanos patience) : env_(env), patience_(patience) { env_.set_call_observer(this); }
  ProgressWatch(const ProgressWatch&) = delete;
  // Watches may end in any order.
  ~ProgressWatch() {
    if (env_.call_observer() == this) env_.set_call_observer(previous_);
    for (CallObserver* at = env_.call_observer(); auto* later = dynamic_cast<ProgressWatch*>(at);) {
      if (later->previous_ == this) later->previous_ = previous_;
      at = later->previous_;
    }
  }

  // Until the patience ends, unless there is progress. Zero or less: it has ended.
  Nanos left() const { return patience_ - (env_.Now() - progressed_); }

  void Began(const void* call, const Endpoint& /*peer*/, proto::Method method) override {
    if (!StoresData(method)) other_calls_.push_back(call);
  }
  // The method of a call that began before the watch is not known, so its success counts as progress.
  void Ended(const void* call, const Error* error) override {
    const bool counts = std::erase(other_calls_, call) == 0;
    if (error == nullptr ? counts : error->detail == ErrorDetail::kInProgress) Progressed();
  }
  void Cancelled(const void* call) override { std::erase(other_calls_, call); }
  void Progressed() override { progressed_ = env_.Now(); }

 private:
  static bool StoresData(proto::Method method) {
    return method == proto::WRITE_PACKET || method == proto::PUT_CHUNK || method == proto::PUT_CHUNKS ||
           method == proto::SEAL || method == proto::COMMIT_SEAL || method == proto::CLOSE ||
           method == proto::FILE_BATCH;
  }

  Env& env_;
  const Nanos patience_;
  CallObserver* previous_ = env_.call_observer();
  Mono progressed_ = env_.Now();
  std::vector<const void*> other_calls_;  // in flight
};

}  // namespace picket::mount
