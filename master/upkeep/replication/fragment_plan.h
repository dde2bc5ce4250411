// What a coded chunk needs so that all its fragments are there and well placed. Pure. The functions of repair_plan.h
// call these for a coded chunk, and the same standards of evidence apply (docs/protocol/erasure-coding.md).
//
// 1. A chunk takes one step at a time, so that each choice of a server knows where all other fragments are.
// 2. A fragment that still has a source is copied. A lost or corrupt one is rebuilt, from a whole replica if one is
//    left and otherwise from k fragments.
// 3. The target is a server without another fragment of the chunk, at the least crowded site (fragment_placement.h).
//    A move never goes to a more crowded site than it comes from. A rebuild may, since any fragment is better than
//    none.
// 4. A fragment at a crowded site moves as soon as a better one has room.
// 5. Of several copies of a fragment, the one at the most crowded site goes, and then the one on the fullest server.
// 6. A whole replica goes only while every fragment is there, and never if it alone would survive a host or a rack
//    (I383, I384).
// 7. A fragment on a server in maintenance is left alone while k + 1 others are available.
#pragma once

#include <string>

#include "master/upkeep/replication/repair_plan.h"

namespace picket {

// REQUIRES, for all: chunk.record.has_coding().
RepairPlan JudgeFragmentRepair(const RepairCase& chunk);
RepairPlan PlanFragmentRepair(const RepairCase& chunk);
Spread JudgeFragmentSpread(const RepairCase& chunk);
// Whether the chunk still needs this copy or rebuild.
bool IsFragmentWanted(const RepairCase& chunk, const CloneFacts& clone);
// Whether the balancer may copy that fragment to `target`, and the one on `source` would then be removed.
bool MayMoveFragment(const RepairCase& chunk, uint32_t index, ServerId source, ServerId target);
// As NeededFor (departure_plan.h).
std::string NeededForFragments(const RepairCase& chunk, ServerId server);

}  // namespace picket
