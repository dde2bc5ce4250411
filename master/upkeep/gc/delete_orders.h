// Orders to delete a replica, at a bounded rate (design §5, F13).
//
// 1. An order names the exact version and instance of a replica that its server has reported in its present
//    session, after its full report; a server's word of this activation, never a memory of an earlier one.
// 2. From the moment an order may have left its victim counts as gone (location_map).
// 3. The bytes go to quarantine at the server.
// 4. None leaves in safe mode, whoever wants it, nor before what the master decided it by is durable.
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/location_map.h"
#include "master/chunks/state/safe_mode.h"
#include "master/metadata/store/meta_store.h"
#include "master/writing/leases/fenced_orders.h"

namespace picket {

struct Victim {
  ChunkId chunk;
  Replica replica;
  Incarnation incarnation;  // of its server
};

class DeleteOrders {
 public:
  DeleteOrders(Env& env, MetaStore& store, ServerTable& servers, LocationMap& locations, Orders& orders,
               const SafeMode& safe_mode)
      : env_(env),
        store_(store),
        servers_(servers),
        locations_(locations),
        orders_(orders),
        safe_mode_(safe_mode),
        ended_(env) {}

  // Orders may leave now.
  bool Allowed() const { return safe_mode_.MayDelete(); }

  // Live, and all its replicas reported in its present session.
  bool HasReported(const Replica& replica) const;
  // The replica as a victim, if it may be named in an order.
  std::optional<Victim> Name(ChunkId chunk, const Replica& replica) const;

  // Returns when more orders may leave to that server. A victim is looked at again after it. False if the server has
  // not answered for kStalledAfter: the caller leaves its replicas to a later pass and goes on with other servers.
  Task<bool> Room(ServerId server);
  // Room would not wait.
  bool HasRoom(ServerId server) const;
  // Sends the order in the background, unless one is under way or its server says something else by now.
  void Start(const Victim& victim);
  // The same for a request, to its end. kSafeMode; kSuperseded when the server says something else by now.
  Task<Status> Delete(Victim victim, FencedOrders& orders, const Actor& actor) {
    return Delete(victim, &orders, &actor);
  }

  // Orders that are started in one turn of the executor leave together, beyond this, and share the server's syncs.
  static constexpr size_t kMaxInFlightPerServer = 8;
  static constexpr Nanos kStalledAfter = 2s;

 private:
  static Task<> Run(DeleteOrders* self, Victim victim);
  // Both pointers are null for the master's own deletions.
  Task<Status> Delete(Victim victim, FencedOrders* fenced, const Actor* actor);
  Task<Result<proto::DeleteReplicaResponse>> Send(Victim victim, FencedOrders* fenced, const Actor* actor);
  bool StillThere(const Victim& victim) const;

  Env& env_;
  MetaStore& store_;
  ServerTable& servers_;
  LocationMap& locations_;
  Orders& orders_;
  const SafeMode& safe_mode_;
  std::set<std::pair<ChunkId, ServerId>> in_flight_;
  std::map<ServerId, size_t> in_flight_at_;
  std::map<ServerId, Mono> unanswered_since_;  // of every server with orders in flight or timed out
  Signal ended_;                               // an order
};

}  // namespace picket
