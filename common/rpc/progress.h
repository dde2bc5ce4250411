// Reports that a slow transfer is still moving, so that whoever waits for it extends their deadline
// (docs/protocol/timing.md). Runs on one executor.
#pragma once

#include <cstdint>
#include <memory>

namespace picket {

class ProgressSink {
 public:
  // It must not start or end a call before it returns.
  virtual void OnProgress(uint64_t id) = 0;
  // Nothing has moved, but on this network that is to be expected.
  virtual void OnExcusedPause(uint64_t id) { OnProgress(id); }

 protected:
  ~ProgressSink() = default;
};

// Where to report the progress of one call. Reporting does nothing if there is no sink, or if the sink is gone.
struct ProgressReport {
  std::weak_ptr<ProgressSink> sink;
  uint64_t id = 0;

  void operator()() const {
    if (const auto receiver = sink.lock()) receiver->OnProgress(id);
  }
};

}  // namespace picket
