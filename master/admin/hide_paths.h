// HidePaths for long lists. Runs on the master's executor.
#pragma once

#include "master/health/step_pacer.h"
#include "master/namespace/visibility.h"

namespace picket {

template <class Messages>
Task<> HidePathsInSteps(StepPacer* pacer, const Namespace* names, proto::Caller caller, Messages* messages) {
  for (auto& message : *messages) {
    co_await pacer->Pace();
    message.set_path(VisiblePath(*names, caller, message.path()));
  }
}

}  // namespace picket
