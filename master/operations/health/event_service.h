// EVENTS: the fencing log, page by page, without the events that the caller may not see. Runs on the master's executor.
#pragma once

#include <optional>

#include "common/rpc/server.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/events/fencing_log.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {
namespace proto {
class EventsRequest;
class EventsResponse;
class FencingEvent;
class GroupStatusResponse;
}  // namespace proto

class FencingEventService {
 public:
  static constexpr size_t kMaxExamined = 500;       // events, for one response
  static constexpr size_t kMaxBytes = 256UL << 10;  // of one response, and one event more

  // `address`: the master's, once it listens.
  FencingEventService(Env& env, MetaStore& store, const Namespace& names, const ServerTable& servers, FencingLog& log,
                      const Endpoint& address)
      : env_(env), store_(store), names_(names), servers_(servers), log_(log), address_(address) {}

  // Before server->Start. Records the beginning of this master's epoch. `group` is empty for a single master.
  void Register(RpcServer* server, const proto::GroupStatusResponse& group);

 private:
  Task<Result<proto::EventsResponse>> Serve(proto::EventsRequest request);
  // The file's name, or the one that it is about to replace.
  std::optional<Path> NameOf(InodeId file) const;
  void Describe(const FencingEvent& event, proto::FencingEvent* out) const;

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  const ServerTable& servers_;
  FencingLog& log_;
  const Endpoint& address_;
};

}  // namespace picket
