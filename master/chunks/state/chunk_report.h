// Takes what a chunkserver says of its replicas, in full (paged, after each registration) or in the
// changes of a heartbeat, into the location map; no record is read for that, since there may be tens of millions.
// What a replica is worth is judged by whoever needs it, and nothing is deleted on a report's word: garbage is the garbage
// collector's, what does not count the stale collector's.
// After a takeover a report may be short: it confirms by a digest what the server told this master as a standby.
// After a master's start every server reports at once (HDFS-7923). So the reports of kMostAtOnce are taken together,
// and the others are asked to come again, which shows that they live: no page waits so long that its server gives it up
// or seems dead, and few are in memory. One page is taken at a time, in slices, between which everybody else has a
// turn. Runs on the master's executor.
#pragma once

#include <set>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/location_map.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

class ChunkReports {
 public:
  ChunkReports(Env& env, ServerTable& servers, LocationMap& locations)
      : env_(env), servers_(servers), locations_(locations), turn_(env) {}

  // Before server->Start.
  void Register(RpcServer* server);
  // One page, in order; a page that has been taken may come again. kNotFound: not the session of a
  // registered server; kOutOfOrder: a page is missing; kWaitingFor, of a first page: other reports come first.
  Task<Result<proto::ChunkReportResponse>> Page(proto::ChunkReportRequest request);
  // What changed, from a heartbeat. REQUIRES: the server's present session.
  void Changes(const Server& server, const google::protobuf::RepeatedPtrField<proto::ReplicaReport>& changed,
               const google::protobuf::RepeatedField<uint64_t>& removed);

  static constexpr size_t kMostAtOnce = 64;  // servers

 private:
  // Replicas taken between two turns of the executor.
  static constexpr int kSlice = 256;

  // A page that has arrived, until it is answered.
  class InHand {
   public:
    InHand(std::multiset<ServerId>* all, ServerId server) : all_(all), place_(all->insert(server)) {}
    InHand(const InHand&) = delete;
    ~InHand() { all_->erase(place_); }

   private:
    std::multiset<ServerId>* const all_;
    const std::multiset<ServerId>::iterator place_;
  };
  Status Begin(ServerId server);
  void Take(const Server& server, const proto::ReplicaReport& report);

  Env& env_;
  ServerTable& servers_;
  LocationMap& locations_;
  std::set<ServerId> reporting_;       // whose reports are under way
  std::multiset<ServerId> in_hand_;    // whose pages are waiting here: they are not silent
  FifoLock turn_;                      // held by the page that is being taken
};

}  // namespace picket
