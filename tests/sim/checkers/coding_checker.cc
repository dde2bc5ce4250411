#include "tests/sim/checkers/coding_checker.h"

#include <fmt/format.h>

#include <cstdint>
#include <set>

namespace picket::sim {

void CodingChecker::OnEvent(const ProtocolEvent& event) {
  using Kind = ProtocolEvent::Kind;
  if (event.kind == Kind::kReplicaSealed) first_sealed_on_.try_emplace(event.chunk, event.server);
  if (event.kind == Kind::kFragmentCommitted) fragments_[ChunkId(event.value)][event.length] = event.chunk;
  if (event.kind == Kind::kChunkCoded) OnCoded(event);
  if (event.kind == Kind::kVersionMinted && frozen_.contains(event.chunk)) {
    world_->Fail("coded-changed",
                 fmt::format("chunk {} gets version {}", ToString(event.chunk), event.version.ToString()));
  }
}

void CodingChecker::OnCoded(const ProtocolEvent& event) {
  ++conversions_;
  frozen_.insert(event.chunk);
  std::set<ServerId> servers;
  for (const auto& [index, id] : fragments_[event.chunk]) {
    frozen_.insert(id);
    if (const auto sealed = first_sealed_on_.find(id); sealed != first_sealed_on_.end()) servers.insert(sealed->second);
  }
  const uint64_t wanted = (event.value >> 32U) + static_cast<uint32_t>(event.value);
  if (servers.size() == wanted) return;
  world_->Fail("coded-early", fmt::format("chunk {} is coded with fragments on {} of {} servers", ToString(event.chunk),
                                          servers.size(), wanted));
}

}  // namespace picket::sim
