// Whether a loop has one thing to do at a time, and what it may do then to answer sooner.
//
// To fall asleep and be woken up takes longer than a small request's work, on a virtual machine several times as long.
// A loop that is alone with one conversation avoids it: it looks for the next event for a moment before it sleeps.
// In a crowd that would hold others up.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/env/task.h"

namespace picket::posix {

class Solitude {
 public:
  // A small call to a peer on the same machine or rack that has to be woken up, and asks others in turn. Less than a sync.
  static constexpr Nanos kPollFor = 170us;

  // So many frames have come at once: two may be of one caller, who has the next request ready.
  static constexpr size_t kCrowd = 3;
  void Crowded();
  // A peer asks for something.
  void Asked();
  // Bytes come or go in bulk: then a wait is for a copy, and the processor is better left to who makes it.
  void Streams();
  // From when a blocking call is asked for until its result is taken.
  void CallBegins() { ++calls_; }
  void CallEnds() { --calls_; }

  bool alone() const { return crowd_ == 0; }

  // The loop has nothing to do. True: it is to poll, and to say how that went.
  bool Waits(Mono now);
  void Polled(bool found, Mono begun, Mono now);

 private:
  uint32_t calls_ = 0;
  uint32_t crowd_ = 0;      // waits until it is alone again
  uint32_t misses_ = 0;     // polls in vain, less those that found something
  uint32_t rest_ = 0;       // waits until it polls again
  uint32_t last_rest_ = 0;  // doubles while polls keep missing
  Mono shy_until_;          // the processor is shared with somebody who keeps it
  Nanos shy_for_{};
  uint32_t wary_ = 0;  // polls until that is forgotten
};

}  // namespace picket::posix
