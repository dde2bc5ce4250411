// What chunkservers report to a standby, so that readers need not wait for full reports after a fail-over.
//
// At a takeover they become hints in the term's LocationMap, and only GET_FILE and LOCATE_FRAGMENTS see them. They
// therefore never count towards a delete, a repair or the end of safe mode (I157). A reader that follows an outdated
// one is refused by the chunkserver's fence and tries the next.
#pragma once

#include <map>
#include <optional>

#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/location_map.h"
#include "proto/group.pb.h"

namespace picket {

class HotLocations {
 public:
  // A server that has not reported for `max_age` is left out.
  HotLocations(Env& env, Nanos max_age) : env_(env), max_age_(max_age) {}

  // kOutOfOrder: the server must begin with a full report.
  Status Take(const proto::StandbyReportRequest& report);
  // On a standby, each call frees a part of what a server has reported that has been left out for kKeptFor.
  void DropSilent();
  static constexpr Nanos kKeptFor = 1h;
  size_t CountReportersSince(Mono since) const;
  size_t replica_count() const { return term_ != nullptr ? term_->hint_count() : standby_.replica_count(); }

  // What the term itself has learned.
  struct TermTables {
    const MetaStore& store;
    const ServerTable& servers;
    const KnownServers& known;
    LocationMap& locations;
  };
  // Moves the locations into the term's map, which must be empty.
  void BeginTerm(const TermTables& term);
  // Adds the replicas of servers that have not yet reported in this term. kWaitingFor if the chunk then cannot be
  // read, and reports are still due.
  Status Complete(const TermTables& term, const ChunkRow& chunk, proto::ChunkLocation* location) const;
  // Once no report is due, each call frees a part of what is left.
  void DropIfObsolete(const TermTables& term);

 private:
  struct Reporter {
    proto::Hop hop;
    std::string rack;
    uint64_t session = 0;
    uint64_t next_sequence = 0;
    Mono heard;
    std::optional<ChunkId> pruned_up_to;  // while entries of its earlier sessions are being removed
  };
  bool ReportsAreDue(const TermTables& term) const;
  // Of the chunk that `location` describes, or of one of its fragments.
  void AddReplicas(const TermTables& term, ChunkId id, const record::Chunk& record,
                   proto::ChunkLocation* location) const;

  Env& env_;
  const Nanos max_age_;
  std::map<ServerId, Reporter> reporters_;
  LocationMap standby_;
  const LocationMap* term_ = nullptr;
  bool obsolete_ = false;
};

}  // namespace picket
