// Chunkservers as their master sees them: each registers, reports all its replicas in pages, then sends heartbeats, over
// a connection of its own. They obey the orders that a new chunk needs, and hold no bytes.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "bench/fleet/metadata.h"
#include "common/env/env.h"
#include "common/identity/cluster_secret.h"
#include "common/rpc/master_channel.h"
#include "common/rpc/server.h"
#include "proto/chunkserver_master.pb.h"
#include "proto/group.pb.h"

namespace picket::bench {

class Fleet {
 public:
  Fleet(Env& env, Shape shape, ClusterSecret secret, MasterList masters);

  // Listens for orders, and lets every server live but the last `absent` ones.
  Status Start(uint64_t absent = 0);

  // Sends a standby every server's full report, and then a sign of life each second.
  void ReportTo(const Endpoint& standby);
  uint64_t reported_to_standby() const { return reported_to_standby_; }
  // Every server counts as not reported again.
  void ExpectTakeover();

  // Since the start, or since ResetBeats.
  struct Beats {
    std::vector<double> answered_us;
    uint64_t late = 0;    // not answered within a period
    uint64_t failed = 0;  // or refused: registered again
  };
  Beats TakeBeats() { return std::exchange(beats_, Beats()); }
  uint64_t registered() const { return registered_; }
  uint64_t reported() const { return reported_; }  // servers whose report is complete
  uint64_t replicas() const { return replicas_; }  // told of
  const std::string& complaint() const { return complaint_; }  // the newest

  static constexpr size_t kFirstPageReplicas = 100;  // as a chunkserver,
  static constexpr size_t kPageReplicas = 2000;      // these
  static constexpr int kPageAttempts = 3;            // too
  static constexpr Nanos kCallTimeout = 60s;       // longer: what is slow is to be measured, not repeated
  static constexpr uint64_t kChangesPerBeat = 5;   // replicas told of again with each heartbeat

 private:
  struct Server {
    uint64_t index = 0;
    std::unique_ptr<MasterChannel> master;
    uint64_t session = 0;
    uint64_t beat = 0;
    Nanos period{};
    bool reported = false;
    uint64_t standby_digest = 0;  // of all that the standby was told
    bool may_confirm = false;     // the master has that
  };
  static ServerId IdOf(uint64_t index) { return ServerId(index + 1); }

  static Task<> Live(Fleet* self, Server* server);
  Task<Status> Register(Server* server);
  Task<Status> Report(Server* server);
  // A short report. False: the master needs a full one, from page 1 on.
  Task<Result<bool>> Confirm(Server* server);
  Task<Result<proto::ChunkReportResponse>> Deliver(Server* server, const proto::ChunkReportRequest* page);
  Task<Status> Beat(Server* server);
  static Task<> KeepStandbyInformed(Fleet* self, uint64_t index, Endpoint standby);
  template <class Response, class Request>
  Task<Result<Response>> Tell(Server* server, proto::Method method, const Request& request);
  void Describe(uint64_t number, proto::ReplicaReport* out) const;
  proto::Space SpaceOf() const;
  void ServeOrders();

  Env& env_;
  const Shape shape_;
  const ClusterSecret secret_;
  RpcServer orders_;
  std::vector<Server> servers_;
  Beats beats_;
  uint64_t registered_ = 0;
  uint64_t reported_ = 0;
  uint64_t reported_to_standby_ = 0;
  uint64_t replicas_ = 0;
  uint64_t instances_ = 0;
  std::string complaint_;
};

}  // namespace picket::bench
