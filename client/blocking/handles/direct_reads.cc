#include "client/blocking/handles/direct_reads.h"

#include <pthread.h>

#include <algorithm>

#include "client/blocking/interruptible.h"
#include "client/core/read/descriptor_cache.h"

namespace picket::client {

void DirectReads::Set(uint64_t index, const std::shared_ptr<const LocalReplica>& replica) {
  const std::scoped_lock lock(mutex_);
  replicas_.erase(index);
  if (!replica) return;
  if (replicas_.size() >= 2 * DescriptorCache::kMaxDescriptors) replicas_.clear();  // at least half have expired
  replicas_.emplace(index, replica);
}

std::shared_ptr<const LocalReplica> DirectReads::Find(uint64_t index) {
  const std::scoped_lock lock(mutex_);
  const auto found = replicas_.find(index);
  return found == replicas_.end() ? nullptr : found->second.lock();
}

Buffer DirectReads::Read(LoopThread& loop, uint64_t offset, uint64_t size) {
  if (offset >= length_ || !loop.serves()) return {};
  std::shared_ptr<const LocalReplica> replica = Find(IndexOf(offset));
  if (!replica) return {};
  // preadv2 and close are cancellation points, and no call of the library is one.
  int cancel_state = 0;
  pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
  const uint64_t at = offset % chunk_size_;
  size = std::min({size, length_ - offset, chunk_size_ - at, kMaxReadBytes - (at % kMaxReadBytes)});
  Buffer bytes;
  if (replica->Covers(at, size, posix::Loop::Now()) && ThreadScopes::KeepWaiting()) {
    bytes = replica->Read(at, size, loop.Allocate(replica->BlockBytes(at, size))).value_or(Buffer());
  }
  replica.reset();
  pthread_setcancelstate(cancel_state, nullptr);
  return bytes;
}

}  // namespace picket::client
