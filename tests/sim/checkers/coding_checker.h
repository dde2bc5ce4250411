// Checks the protocol events of erasure coding:
//
//   coded-early    a coding was committed before all of its fragments were sealed, each on another server (I378, I384)
//   coded-changed  a coded chunk or a fragment got a new version (I376)
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "common/env/env.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

class CodingChecker {
 public:
  explicit CodingChecker(World* world) : world_(world) {}
  void OnEvent(const ProtocolEvent& event);
  uint64_t conversions() const { return conversions_; }

 private:
  void OnCoded(const ProtocolEvent& event);

  World* world_;
  std::map<ChunkId, ServerId> first_sealed_on_;
  std::map<ChunkId, std::map<uint64_t, ChunkId>> fragments_;  // of each chunk, by index
  std::set<ChunkId> frozen_;
  uint64_t conversions_ = 0;
};

}  // namespace picket::sim
