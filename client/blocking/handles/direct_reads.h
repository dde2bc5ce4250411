// Positioned reads that a Reader serves in its caller's thread, through descriptors that the loop holds. Threads that
// share a client then read in parallel, and none waits for a hand-over to the loop.
//
// The loop decides which descriptor may be used, and closes it. Whatever fails here is read again there. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>

#include "client/blocking/loop_thread.h"
#include "client/core/read/local_replica.h"

namespace picket::client {

class DirectReads {
 public:
  // Of the file when it was opened.
  DirectReads(uint64_t chunk_size, uint64_t length) : chunk_size_(chunk_size), length_(length) {}

  uint64_t IndexOf(uint64_t offset) const { return offset / chunk_size_; }
  // What the loop uses for that chunk now; null if none.
  void Set(uint64_t index, const std::shared_ptr<const LocalReplica>& replica);
  // The first bytes of a range of the file. Empty if the loop must read them.
  Buffer Read(LoopThread& loop, uint64_t offset, uint64_t size);

 private:
  // So much stays in the processor's cache until the caller has copied it.
  static constexpr uint64_t kMaxReadBytes = 256 << 10;

  std::shared_ptr<const LocalReplica> Find(uint64_t index);

  const uint64_t chunk_size_;
  const uint64_t length_;
  std::mutex mutex_;
  std::map<uint64_t, std::weak_ptr<const LocalReplica>> replicas_;  // by the chunk's index
};

}  // namespace picket::client
