// What a batch changes in guarded trees, and who may change that: the first invariant of guards, with its exemptions.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "tests/sim/checkers/metadata_rows.h"

namespace picket::sim {

struct GuardedEffect {
  enum class Kind : uint8_t { kNewName, kLostName, kAttributes, kContent, kDirectoryTime, kChunkList, kSession };
  Kind kind;
  uint64_t inode;
  uint64_t guard;  // its directory
};
std::string_view NameOf(GuardedEffect::Kind kind);

// Leaves out what needs no lock: replication factors, coding, quotas and snapshots.
std::vector<GuardedEffect> GuardedEffectsOf(MetadataRows* before, MetadataRows* after);
// `all` are the effects of the same batch.
bool IsAllowed(const GuardedEffect& effect, const std::vector<GuardedEffect>& all, const BatchAuthor& author,
               MetadataRows* before);

// Whether the caller, if any, names the held, exclusive lock of that file.
bool HoldsLock(const proto::Caller* caller, uint64_t lock, MetadataRows* rows);

}  // namespace picket::sim
