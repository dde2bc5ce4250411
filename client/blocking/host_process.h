// The client loops of this process: they pause during a fork(), and stop at exit if the program has asked for that.
// All functions are thread-safe.
#pragma once

#include <cstdint>

namespace picket::client {

class LoopThread;

// Differs between a process and all its ancestors. Cheaper than getpid().
uint32_t ForkDepth();

// A loop that is added while the process exits is stopped at once.
void AddLoopToProcess(LoopThread* loop);
void RemoveLoopFromProcess(LoopThread* loop);

}  // namespace picket::client
