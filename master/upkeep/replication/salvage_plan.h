// When repair puts a replica or a fragment together from the intact blocks of all copies, damaged ones included
// (docs/protocol/replication.md). Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "master/upkeep/replication/repair_plan.h"

namespace picket {

inline constexpr const char* kSalvageFailed =
    "its copies are damaged, and some block is intact in none of them: see 'picket explain CHUNK'";

// Identifies the copies that a salvage would read now. It changes when one comes, goes, gains or loses its mark,
// or when its server registers again. It is never 0.
uint64_t SalvageKey(const RepairCase& chunk);
// The chunk has damaged copies that may suffice, and these have not been tried in vain.
bool MaySalvage(const RepairCase& chunk, const Redundancy& redundancy);
// Copies keep failing at sources that count as good, as they do at a bad sector until a scrub has found it. From then
// on every other attempt is a salvage.
bool SourcesKeepFailing(const RepairCase& chunk);
// Makes the plan a salvage, and returns its first input. Nothing if one of them is busy.
std::optional<ServerId> PickSalvageInputs(const RepairCase& chunk, RepairPlan* plan);

// For a copy that no server has room for: a salvage rewrites the bad blocks of a damaged copy, which takes no space.
// Makes the plan that, or one that waits for a busy server. False if there is no such copy, or that keeps failing.
bool PlanPatch(const RepairCase& chunk, RepairPlan* plan);

}  // namespace picket
