// The frame of a loop.
#pragma once

#include <string>
#include <thread>
#include <utility>

#include "client/csi/base/log.h"
#include "common/base/error.h"
#include "common/env/task.h"

namespace picket::csi {

// Calls `step`, which returns a Status, for ever. A failure is logged when it begins or changes.
template <class Step>
[[noreturn]] void Repeat(std::string_view name, Nanos interval, Step step) {
  for (std::string last;; std::this_thread::sleep_for(interval)) {
    const Status outcome = step();
    const std::string state = outcome ? "" : Describe(outcome.error());
    if (std::exchange(last, state) != state) Log("{}: {}", name, outcome ? "works again" : state);
  }
}

}  // namespace picket::csi
