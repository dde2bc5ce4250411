// What a sealed chunk needs so that its goal is met again. Pure: its record, what the master knows of its
// replicas and the servers in, one step out (design §5, F14, D15).
//
// 1. Only of a sealed chunk that belongs to a file, was not stopped, and has no attempt under way.
// 2. A replica is *there* when it counts (replica_judge) and its live server has reported it, and all others, in
//    its present session. Only such a one is a source, and only such ones make others excess.
// 3. A replica *may come back* when it counts and its server is suspect, dead for less than the grace, or has not
//    reported in full. Nothing is copied while those are enough, nothing is deleted on their word.
// 4. A copy goes to a server without a replica of the chunk, in the rack that has the fewest; only when no such
//    server is fit, in place of a replica that counts for nothing. A replica that counts is never overwritten.
// 5. Excess goes one by one, never below the goal and never so that one rack is left of two: from the most crowded
//    host, then the most crowded rack, then the fullest server.
// 6. What lies on a server that leaves counts for nothing but as a source. What lies on one in maintenance counts
//    towards the goal, wherever the server is, but not towards the replicas that a write needs: those are made up for.
// 7. With two racks or more a chunk must not lie in one alone: it gets a copy in another (HDFS-3256: with one
//    rack there is nothing to do).
// 8. A chunk on fewer hosts than its goal gets a copy on a host that has none, if one has room.
// 9. Without a source, the copy is salvaged from the damaged ones (salvage_plan.h). Rule 1 does not hold that up.
// A coded chunk has rules of its own (fragment_plan.h).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "master/chunks/servers/placement.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/redundancy.h"
#include "master/upkeep/replication/repair_queue.h"
#include "proto/records.pb.h"

namespace picket {

// What a plan with that many servers costs a StepPacer.
constexpr size_t ItemsOfPlan(size_t servers) { return servers / 32; }

struct RepairServer : ServerAvailability {
  std::string rack;
  std::string host;     // of its advertised address
  bool unseen = false;  // it has not registered with this master: nobody knows what it has
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;
  uint64_t replica_bytes = 0;
  uint32_t recent_creations = 0;
  size_t copies_out = 0;  // under way from it
  size_t copies_in = 0;
  size_t large_out = 0;  // those of them with more than one block
  size_t large_in = 0;
  uint64_t headroom_bytes = 0;  // of free_bytes, which copies leave free (repair_room.h)
  uint64_t incoming_bytes = 0;  // copies and deletions that were ordered too lately to show in the figures above
  uint64_t outgoing_bytes = 0;
};
struct RepairServers : std::map<ServerId, RepairServer> {
  using map::map;
  // Upper bounds, which save a walk over all servers for each chunk where there are few.
  size_t racks = UINT32_MAX;
  size_t hosts = UINT32_MAX;
};

struct RepairRules {
  uint32_t min_write_replicas = 2;
  size_t max_copies_per_server = 4;  // from it, and to it
  ServerId avoid;                    // failed lately: only when nobody else will do
  uint64_t tie = 0;                  // random: spreads the choice among equals
  uint32_t failures = 0;             // of its copies, in a row
  uint64_t failed_salvage = 0;       // the SalvageKey of copies that were found not to suffice
};

// The chunk as the tables show it now. `replicas`: as ChunkView::Replicas gives them.
struct RepairCase {
  const record::Chunk& record;
  const std::vector<JudgedReplica>& replicas;
  const RepairServers& servers;
  const RepairRules& rules;
};

Redundancy RedundancyOf(const RepairCase& chunk);
// As the target of a copy. What is under way takes room too.
PlacementCandidate AsCandidate(ServerId id, const RepairServer& server);
uint64_t UsedPerMille(const RepairServer& server);
// A clone order replaces what is of a lower version, and at the record's what is corrupt, was left of a copy, or has
// no seal: its server was not there when the others sealed, or lost it with its power.
bool IsReplaceable(const JudgedReplica& replica, Version current);

// A few large copies fill a link, and a chunkserver accepts no more. Small ones are limited by latency instead.
inline constexpr size_t kMaxLargeCopiesPerServer = 4;
// Whether the server may take part in one more copy, of this chunk.
bool MaySend(const RepairCase& chunk, const RepairServer& server);
bool MayReceive(const RepairCase& chunk, const RepairServer& server);

struct RepairPlan {
  enum class Step {
    kNothing,
    kClone,   // from `source` to `target`
    kRemove,  // `victim`
    kWait,    // until a server has a copy less to do
    kBlocked,
  };
  Step step = Step::kNothing;
  RepairPriority priority = RepairPriority::kBelowGoal;  // of kClone, kWait and kBlocked
  ServerId source;
  ServerId target;
  bool in_place = false;  // the target's own replica, which counts for nothing, goes to quarantine for it
  ServerId victim;
  bool blocks_repair = false;     // of kRemove: a lacking fragment has no target but the victim's server
  uint64_t bytes_per_second = 0;  // of kClone, at most; 0: as always
  std::string reason;             // of kWait and kBlocked
  size_t survivable_losses = 0;   // of kClone, kWait and kBlocked
  ChunkId fragment;               // not 0: the step is about this fragment of the chunk
  uint32_t index = 0;             // of that fragment
  std::vector<ServerId> inputs;   // not empty: it is rebuilt from these, of which `source` is the first
  uint64_t salvage = 0;           // not 0: it is salvaged from the inputs, and this is their SalvageKey
};

// The step, without choosing source and target: kClone means that some are to be chosen.
RepairPlan JudgeRepair(const RepairCase& chunk);
RepairPlan PlanRepair(const RepairCase& chunk);

// Where a chunk that is at rest and at its goal could be spread further.
struct Spread {
  bool in_one_rack = false;       // and a server in another rack has room
  bool on_too_few_hosts = false;  // fewer than its goal, and a server on another host has room
  size_t hosts = 0;               // that it is on
};
Spread JudgeSpread(const RepairCase& chunk);

// The replicas that count and are not on that server.
struct Elsewhere {
  size_t in_service = 0;  // there
  size_t maintained = 0;  // on servers in maintenance, wherever those are
};
Elsewhere CountElsewhere(const RepairCase& chunk, ServerId server);
// Nobody may change the chunk's replicas but an attempt, and none is under way.
bool IsAtRest(const record::Chunk& record);
// Whose replica would go if the chunk had one more, on `target`; none when something lacks, or one goes already.
std::optional<ServerId> VictimWith(const RepairCase& chunk, ServerId target);

// A copy that is under way.
struct CloneFacts {
  ServerId source;
  Incarnation source_incarnation;
  ServerId target;
  Incarnation target_incarnation;
  Version version;
  uint64_t length = 0;
  uint32_t digest = 0;
  RepairPriority priority = RepairPriority::kBelowGoal;
  // As in RepairPlan. With a fragment, `version`, `length` and `digest` are the fragment's.
  ChunkId fragment = {};
  uint32_t index = 0;
  std::vector<ServerId> inputs = {};
  uint64_t salvage = 0;
};
enum class CloneWorth {
  kWanted,
  kNotWanted,  // the chunk has changed, or its goal is met without it
  kReplan,     // its source or target is lost
};
// `source_up`, `target_up`: that boot of the server is registered and not dead. `why` is set unless kWanted.
CloneWorth JudgeClone(const RepairCase& chunk, const CloneFacts& clone, bool source_up, bool target_up,
                      std::string* why);
// The record is still that of the content that was copied: only then does the copy count (F14).
bool IsCopyOf(const record::Chunk& record, Version version, uint64_t length, uint32_t digest);
// The same for a chunk that may be coded, which needs no whole replica.
bool IsCopyOf(const record::Chunk& record, const CloneFacts& clone);

}  // namespace picket
