// An ordered set of chunk IDs that takes four bytes for each, because it stores an epoch only once.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "common/base/ids.h"
#include "common/base/sorted_blocks.h"

namespace picket {

class ChunkSet {
 public:
  // REQUIRES: it is not in the set.
  void Insert(ChunkId chunk) { epochs_[EpochOf(chunk)].Insert(CounterOf(chunk)); }

  // REQUIRES: it is in the set.
  void Erase(ChunkId chunk) {
    const auto epoch = epochs_.find(EpochOf(chunk));
    const uint32_t counter = CounterOf(chunk).value;
    epoch->second.Erase(counter, epoch->second.Of(counter).front());
    if (epoch->second.size() == 0) epochs_.erase(epoch);
  }

  bool empty() const { return epochs_.empty(); }

  // Those above `after`, at most `limit`.
  std::vector<ChunkId> Next(ChunkId after, size_t limit) const {
    std::vector<ChunkId> out;
    for (auto epoch = epochs_.lower_bound(EpochOf(after)); epoch != epochs_.end() && out.size() < limit; ++epoch) {
      epoch->second.From(epoch->first == EpochOf(after) ? CounterOf(after).value : 0, [&](Counter counter) {
        const ChunkId chunk((uint64_t{epoch->first} << 32U) | counter.value);
        if (chunk > after) out.push_back(chunk);
        return out.size() < limit;
      });
    }
    return out;
  }

 private:
  struct Counter {
    uint32_t value = 0;
    friend uint32_t KeyOf(const Counter& counter) { return counter.value; }
  };
  static uint32_t EpochOf(ChunkId chunk) { return static_cast<uint32_t>(chunk.value >> 32U); }
  static Counter CounterOf(ChunkId chunk) { return {static_cast<uint32_t>(chunk.value)}; }

  std::map<uint32_t, SortedBlocks<Counter>> epochs_;
};

}  // namespace picket
