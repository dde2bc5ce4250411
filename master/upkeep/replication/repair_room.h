// How repair, balancing and the removal of excess replicas see the space of a server. Pure.
//
// 1. Copies leave some headroom on every server. Without it a cluster that loses a server while it is nearly full would
//    fill up completely, and could neither take a write nor convert files to erasure coding, which frees space.
// 2. A chunk that the next failure would lose may use half of the headroom.
// 3. A server reports its space with each heartbeat, so the orders that it got since then count too.
#pragma once

#include <cstdint>
#include <string>

#include "master/chunks/servers/room_demand.h"
#include "master/upkeep/replication/repair_plan.h"

namespace picket {

// A sixteenth of the space that the server has for replicas, and at most 256 MiB.
uint64_t HeadroomOf(const RepairServer& server);

// The bytes that a copy of that priority may take.
uint64_t RoomForCopy(const RepairServer& server, RepairPriority priority);

// Another copy of that size might not fit beside the recent ones. The server's next heartbeats will tell.
bool AwaitsSpaceReport(const RepairServer& server, uint64_t bytes);

// The share of its space for replicas that replicas take, from 0 to 1. It falls with every deletion, although the bytes
// stay in quarantine and the disk is as full as before.
double FillOf(const RepairServer& server);

// What a repair that is blocked asks of the trash. One full server is no reason to delete anything, so the need is met
// when a write's number of servers have room for the copy.
RoomNeed RoomForRepair(const RepairServers& servers, size_t min_write_replicas, uint64_t bytes);

// Whether a server that has no copy of the chunk would be a target, if it had more room.
bool LacksRoom(const RepairCase& chunk, RepairPriority priority);

// As DescribeUnfit, for a copy of that size and priority.
std::string DescribeNoRoom(const RepairServers& servers, uint64_t bytes, RepairPriority priority);

}  // namespace picket
