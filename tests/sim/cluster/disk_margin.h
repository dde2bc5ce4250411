// The losses that a chunk survives, found by trying every one. It shares no code with the master's margin. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "proto/records.pb.h"

namespace picket::sim {

using ServerSet = uint32_t;  // bit i: server i

inline constexpr std::array<std::string_view, 3> kLevelNames = {"servers", "hosts", "racks"};
using PerLevel = std::array<size_t, kLevelNames.size()>;
// For each level, the servers of each of its units.
using Domains = std::array<std::vector<ServerSet>, kLevelNames.size()>;

// Which servers hold one chunk.
struct Holders {
  ServerSet whole = 0;
  std::vector<ServerSet> fragments = {};  // by index; empty unless it is coded
};

// Any so many units of each level may be lost. All 0 if the chunk cannot be read.
PerLevel SurvivedLosses(const record::Chunk& chunk, const Holders& holders, const Domains& domains);

// It has all the replicas or fragments that its record asks for.
bool IsComplete(const record::Chunk& chunk, const Holders& holders);

// What docs/operations/status.md promises for the chunk, in a cluster that consists of the servers in `layout`.
PerLevel PromisedLosses(const record::Chunk& chunk, const Domains& domains, ServerSet layout);

}  // namespace picket::sim
