// The results of the commands that set up a machine.
#pragma once

#include "client/cli/launch/result.h"

// PICKET_TRY for a DevResult.
#define PICKET_SETUP_TRY(expr)                                                          \
  do {                                                                                  \
    if (auto setup_try = (expr); !setup_try) return std::unexpected(setup_try.error()); \
  } while (0)

namespace picket::cli::setup {

using dev::DevError;
using dev::DevFail;
using dev::DevResult;

inline std::unexpected<DevError> FailWith(const client::Error& error) {
  return DevFail(static_cast<ExitCode>(ExitCodeOf(error.kind)), "", error.ToString());
}

}  // namespace picket::cli::setup
