// Counts a chunk's replicas for every decision of the master. Pure. The more a wrong count could destroy, the more
// evidence a decision needs, so each standard of evidence has its own field.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/coded_chunk.h"
#include "master/chunks/state/location_map.h"

namespace picket {

struct JudgedReplica : Replica {
  Worth worth = Worth::kStale;
  bool in_session = false;  // the master has learned of it since its server last registered
  bool reported = false;    // and knows its instance, by which it can be deleted
  ChunkId fragment = {};    // not 0: it is a replica of this fragment of the chunk, and no whole one
  uint32_t index = 0;       // of that fragment
  bool damaged = false;     // IsSalvageSource
};

struct ServerAvailability {
  Liveness liveness = Liveness::kDead;
  Duty duty = Duty::kInService;
  bool reported = false;  // all its replicas, since it last registered
  bool missed = false;    // dead for longer than repair_grace
  bool overdue = false;   // silent for suspect_after, even if congestion excuses that
  bool is_there() const { return liveness == Liveness::kLive && reported && !overdue; }
  bool in_service() const { return duty == Duty::kInService; }
};

// Of a coded chunk, the fields count its whole replicas, of which it needs none, and `fragments` has the same counts
// for each fragment. Only `offline` and `ahead` cover both. The functions judge the chunk as a whole, coded or not.
struct Redundancy {
  size_t factor = 0;
  size_t readable = 0;               // readers may be sent there
  size_t readable_in_session = 0;    // ends safe mode
  std::vector<ServerId> valid;       // readable, and at the committed version
  size_t valid_in_session = 0;       // lets a quarantined replica be purged
  size_t live = 0;                   // valid, and its server is not suspect
  std::vector<ServerId> confirmed;   // live and fully reported: a source for repair; lets stale replicas be deleted
  std::vector<ServerId> in_service;  // confirmed, on a server in service: lets excess replicas be deleted
  std::vector<ServerId> awaited;     // in service and not confirmed, but repair still waits for the server
  std::vector<ServerId> maintained;  // on a server in maintenance, running or not
  size_t decommissioning = 0;        // on a server that is being decommissioned, running or not
  std::vector<ServerId> offline;     // on a dead server, and usable if that returns
  size_t unclean = 0;                // Worth::kUnclean, on a server that is not dead
  size_t ahead = 0;                  // Worth::kAhead, likewise
  ErasureCode code = {};             // of a coded chunk
  std::vector<Redundancy> fragments = {};  // by index
  std::vector<ServerId> damaged = {};      // a source of intact blocks only; its server is not dead

  bool coded() const { return !fragments.empty(); }
  // The distinct indexes that have a replica by that standard, as in Indexes(&Redundancy::readable).
  template <class Field>
  size_t Indexes(Field Redundancy::* standard) const {
    return static_cast<size_t>(
        std::ranges::count_if(fragments, [standard](const Redundancy& one) { return SizeOf(one.*standard) > 0; }));
  }
  // By that standard, there is a whole replica or there are k fragments.
  template <class Field>
  bool CanBeRead(Field Redundancy::* standard) const {
    return SizeOf(this->*standard) > 0 || (coded() && Indexes(standard) >= code.data);
  }
  // Replicas, or fragments of a coded chunk: how many it should have, and how many it has by that standard.
  size_t goal() const { return coded() ? code.fragments() : factor; }
  template <class Field>
  size_t Count(Field Redundancy::* standard) const {
    return coded() ? Indexes(standard) : SizeOf(this->*standard);
  }
  template <class Field>
  bool MeetsGoal(Field Redundancy::* standard) const {
    return Count(standard) >= goal();
  }

  bool missing() const { return !CanBeRead(&Redundancy::readable); }
  // It has damaged copies, and with them a whole replica or k fragments. Only reading them shows whether they suffice.
  bool MayBeSalvaged() const;
  size_t lacking() const { return goal() - std::min(goal(), Count(&Redundancy::readable)); }
  size_t survivable_losses() const;
  size_t removable() const { return std::max(in_service.size(), factor) - factor; }

  static size_t SizeOf(size_t count) { return count; }
  static size_t SizeOf(const std::vector<ServerId>& servers) { return servers.size(); }
};

// `replicas`: as ChunkView::Replicas gives them.
Redundancy JudgeRedundancy(const record::Chunk& record, const std::vector<JudgedReplica>& replicas,
                           const std::function<ServerAvailability(ServerId)>& server_of);

}  // namespace picket
