// Decides when an active master resigns because its callers cannot reach it. Callers that find no active master tell
// the standbys so, and each standby counts them in its row in etcd.
//
// 1. Silence alone proves nothing. A master resigns only in favour of a standby that those callers do reach, and that
//    at least as many chunkservers reach.
// 2. A master that has taken over for this reason keeps its seat for a while, so a group does not flap (I761).
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "common/rpc/server.h"
#include "master/operations/group/roster.h"

namespace picket {

class Reachability {
 public:
  static constexpr Nanos kMemory = 10s;  // a caller counts for so long
  // In periods of the roster. Longer than kMemory, so that the callers of a past outage are forgotten first.
  static constexpr int kPatience = 20;
  static constexpr Nanos kKeptFromServers = 1min;
  static constexpr Nanos kKeptFromClients = 10min;

  explicit Reachability(Env& env) : env_(env) {}

  // On a standby. `reporters`: the chunkservers that have reported to it within kMemory.
  void NoteAwaitActive(const RpcRequest& request);
  proto::GroupMember::Callers Callers(size_t reporters);

  struct Resignation {
    std::string successor;
    std::string reason;
  };
  // On the active master. `cause`: why its predecessor's term ended.
  void BeginTerm(const std::string& cause);
  void NoteClientRequest() { client_was_served_ = true; }
  // Once in each period of the roster. `live_servers`: those that this master hears.
  std::optional<Resignation> Judge(const MemberRoster& roster, size_t live_servers, bool has_tenure);

 private:
  std::optional<Resignation> FindBetterMaster(const MemberRoster& roster, size_t live_servers) const;
  bool KeepsSeatFor(Nanos time) const;

  Env& env_;
  std::map<std::string, Mono> stranded_servers_;  // by connection
  std::optional<Mono> stranded_client_;
  std::optional<Mono> replaced_unreachable_;
  bool client_was_served_ = false;  // since the last Judge
  int periods_ = 0;                 // in a row with a better master
};

}  // namespace picket
