// Runs a loop on two threads in turn, so that it can make a blocking call itself and yet never hangs in one.
//
// The runner has the loop. When it is alone with one conversation (solitude.h) and has nothing else to do, it makes the
// call that a pool has offered (Loop::Offer): two hand-overs between threads less than by a worker. The stand-in looks
// now and then; when it finds the runner in the same call twice, it takes the loop until that call has returned.
// Go's scheduler does the same with system calls.
//
// 1. One thread at a time has the loop.
// 2. A call holds the loop up for two looks at most.
// 3. The stand-in makes no call: whatever a disk does, the process answers, and can end.
// 4. While no calls are made, the stand-in sleeps.
#pragma once

#include "common/env/posix/loop.h"

namespace picket::posix {

inline constexpr Nanos kRelayLook = 2ms;

// Until the loop is stopped. The calling thread is the stand-in, and has the loop afterwards; a call may still be under
// way then, for which its pool waits as for a worker's.
void RunInRelay(Loop& loop);

}  // namespace picket::posix
