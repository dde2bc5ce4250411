// The results of the commands that set up a machine.
#pragma once

#include "client/cli/launch/result.h"
#include "common/base/error.h"

namespace picket::cli::setup {

using dev::DevError;
using dev::DevFail;
using dev::DevResult;

inline std::unexpected<DevError> FailWith(const client::Error& error) {
  return DevFail(static_cast<ExitCode>(ExitCodeOf(error.kind)), "", error.ToString());
}

}  // namespace picket::cli::setup
