// What happens when LevelDB reads a part of a table that the page cache does not have (I720). A worker thread waits for
// the disk. An executor parks its step (env.h), unless it has asked for such reads to be refused.
//
// LevelDB passes no options down to its files, so this state belongs to the thread.
#pragma once

#include <cstdint>

namespace picket {

struct CacheMisses {
  // The read fails instead. So does the opening of a table, which would silently go on without its Bloom filter.
  // Only for DB::Get: an iterator skips a block that it cannot read.
  bool refuse = false;
  uint64_t count = 0;   // so far, including the refused ones
  uint64_t parked = 0;  // those that have parked a step
};

inline constinit thread_local CacheMisses cache_misses;

}  // namespace picket
