// Bytes that were written to a file and not yet given to its writer. Later writes replace earlier ones. Small
// sequential writes are gathered into buffers of growing size, so that they leave in large packets.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "client/core/write/extent.h"
#include "common/env/env.h"

namespace picket::mount {

// `size` bytes from `offset` on: the extents, which must lie within them, in their order over `below`, over zeros.
Buffer Overlay(Env& env, uint64_t offset, size_t size, const std::vector<Buffer>& below,
               const std::vector<Extent>& extents);

class Extents {
 public:
  static constexpr uint64_t kPacketBytes = 1 << 20;  // no gathered buffer crosses a multiple of it
  static constexpr uint64_t kKeptBytes = 512 << 10;  // a write of this size is not copied

  bool empty() const { return extents_.empty(); }
  uint64_t bytes() const { return bytes_; }
  // An upper estimate: replaced bytes count until the set is empty.
  uint64_t memory() const { return memory_; }

  void Add(Env& env, uint64_t offset, Buffer bytes);
  // The parts within [begin, end), in order. Their bytes never change.
  std::vector<Extent> Within(uint64_t begin, uint64_t end) const;
  bool Overlaps(uint64_t begin, uint64_t end) const;
  // Removes the extent after the one that was taken last, or else the first. REQUIRES: !empty().
  Extent TakeNext();
  // The same, joined with those that follow it without a gap, while they are small.
  Extent TakeJoined(Env& env);
  void Remove(uint64_t begin, uint64_t end);
  void Clear() { *this = Extents(); }

 private:
  static constexpr uint64_t kOverheadBytes = 128;  // of one extent
  static constexpr uint64_t kJoinedBytes = 64 << 10;

  std::map<uint64_t, Buffer> extents_;  // by offset; disjoint and not empty
  uint64_t bytes_ = 0;
  uint64_t memory_ = 0;
  uint64_t taken_end_ = 0;
  // The latest run of sequential writes, and the unused rest of its buffer.
  uint64_t run_begin_ = 0;
  uint64_t run_end_ = 0;
  Buffer spare_;
};

}  // namespace picket::mount
