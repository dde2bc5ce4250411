// What another program says about this machine, asked once, before a server serves.
#pragma once

#include <chrono>
#include <string>

#include "common/base/error.h"

namespace picket {

inline constexpr size_t kMaxFirstLineBytes = 256;

// The first line that `command` (of /bin/sh) prints on standard output, without spaces around it; blocks until the
// program has ended. kInvalidArgument, naming the command and what is wrong: it failed, printed nothing, more than
// kMaxFirstLineBytes, control characters or invalid UTF-8, or took longer than `timeout`, after which it is killed.
Result<std::string> FirstLineOf(const std::string& command, std::chrono::milliseconds timeout);

}  // namespace picket
