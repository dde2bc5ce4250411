// Where the replicas of a new chunk go. Pure: candidates in, servers out (GFS §4.1, §4.2).
//
// 1. Servers are distinct. A rack without a replica goes first, then the host with the fewest, then the rack with the
//    fewest. A host is the host part of the advertised address.
// 2. A server that could not take the whole chunk takes none.
// 3. Among racks used alike, the server with the fewest writes in progress goes first, weighted by how full it is.
//    So an idle cluster fills its emptiest disks, and a busy one uses all its links. Recent creations count as used
//    space, and a slow server counts as several times as loaded.
// 4. Before that, a whole file goes where the fewest wait for their commit, with the same weights.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/ids.h"

namespace picket {

struct PlacementCandidate {
  ServerId server;
  std::string rack;
  bool live = false;             // and in service: others take no new replica
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;       // beyond what the server keeps in reserve
  uint32_t recent_creations = 0;  // placed lately; decays
  bool slow = false;             // much slower than its peers, lately
  std::string host = {};
  std::string no_room = {};      // why free_bytes is 0, if not for lack of bytes
  uint32_t writes = 0;           // in progress (write_load.h)
  uint64_t backlog = 0;          // of whole files (put_backlog.h), if one is to be placed
};

struct PlacementRequest {
  size_t count = 0;
  uint64_t chunk_bytes = 0;
  std::vector<ServerId> exclude;      // never these
  std::vector<std::string> racks;     // of the replicas that the chunk already has
  std::vector<std::string> hosts;     // the same
  std::string preferred_host;         // of the first server chosen, unless that is slow; "" = none
  uint64_t tie = 0;                   // random: spreads the choice among equals
};

// Why live servers could not take a chunk of that size, for the message of a refusal: the first five with their
// reasons, and the number of the others.
std::string DescribeUnfit(uint64_t chunk_bytes, const std::vector<PlacementCandidate>& candidates);

// At most `count` servers, best first; fewer when there are not that many fit ones.
std::vector<ServerId> Place(const PlacementRequest& request, const std::vector<PlacementCandidate>& candidates);

}  // namespace picket
