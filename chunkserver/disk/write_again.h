// What an earlier process wrote and is not known to have synced.
//
// A sync that fails leaves its pages in the cache, clean: reads go on showing them, also to the next process, and a later
// sync succeeds without writing them (Rebello et al., "Can Applications Recover from fsync Failures?", ATC 2020). The
// next process cannot know of that failure. So before it promises such bytes, it writes them again.
#pragma once

#include "common/env/env.h"

namespace picket::cs {

// Writes what reads show of [from, to) to the same place, as far as the file reaches: the next Sync covers it.
// REQUIRES: nobody else writes there meanwhile.
Task<Status> WriteAgain(Env* env, File* file, uint64_t from, uint64_t to);
// The same for a data file, which keeps its holes.
Task<Status> WriteDataAgain(Env* env, File* data, uint64_t from, uint64_t to);

}  // namespace picket::cs
