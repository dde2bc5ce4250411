// WATCH: a long poll for the events after a cursor. Nothing is kept between requests.
//
// A watcher gets each event that it may see once and in order, or an error (I159). Like every read, a response waits
// until what it tells is durable. Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/operations/watch/event_log.h"
#include "master/operations/watch/held_changes.h"
#include "master/operations/watch/parked_watches.h"

namespace picket {
namespace proto {
class WatchRequest;
class WatchResponse;
}  // namespace proto

struct WatchPosition;

class WatchService {
 public:
  WatchService(Env& env, MetaStore& store, const Namespace& names, EventLog& log, HeldChanges& held)
      : env_(env), store_(store), names_(names), log_(log), held_(held), parked_(env, store) {
    store_.OnFailure([this] { ++failures_; });
  }

  void Register(RpcServer* server);

  // Below MasterClient::kAttemptTimeout.
  static constexpr Nanos kLongestWait = 10s;

 private:
  Task<Result<proto::WatchResponse>> Watch(proto::WatchRequest request, Mono deadline);
  // Adds a bounded number of events after `position`, and advances it. An empty position begins at the request's
  // cursor. If there are no events yet, it parks the watch.
  Status Step(const proto::WatchRequest& request, std::optional<WatchPosition>* position,
              proto::WatchResponse* response, std::optional<ParkedWatches::Watch>* parked);

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  EventLog& log_;
  HeldChanges& held_;
  ParkedWatches parked_;
  uint64_t failures_ = 0;  // of the store, which then uses its undone revisions again
  int64_t pausing_ = 0;    // requests
};

}  // namespace picket
