// Chunks of which somebody noticed that replicas may be missing: soft hints for repair, which looks at them next
// and judges for itself. Bounded: what does not fit is left to the background pass.
// Runs on the master's executor.
#pragma once

#include <cstddef>
#include <map>
#include <utility>
#include <vector>

#include "common/base/ids.h"

namespace picket {

class Attention {
 public:
  // `blocks_client`: somebody waits for it.
  void Add(ChunkId chunk, bool blocks_client = false) {
    if (chunks_.size() >= kMax && !chunks_.contains(chunk)) return;
    bool& blocks = chunks_[chunk];
    blocks = blocks || blocks_client;
  }
  // At most `limit` of them, in the order of ids, each with whether a client waits for it.
  std::vector<std::pair<ChunkId, bool>> Take(size_t limit) {
    std::vector<std::pair<ChunkId, bool>> out;
    while (!chunks_.empty() && out.size() < limit) {
      out.emplace_back(*chunks_.begin());
      chunks_.erase(chunks_.begin());
    }
    return out;
  }

  static constexpr size_t kMax = 100'000;

 private:
  std::map<ChunkId, bool> chunks_;
};

}  // namespace picket
