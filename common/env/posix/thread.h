// Threads of the library's and the servers' own.
#pragma once

#include <string>
#include <thread>

#include "common/env/task.h"

namespace picket::posix {

// It takes no signals but those of its own faults: the others are the main thread's, or the application's.
// `name` is what the system's tools show, cut to 15 bytes; without one it is that of the thread that starts it.
std::thread StartThread(Fn run, const std::string& name = {});

}  // namespace picket::posix
