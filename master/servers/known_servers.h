// The chunkservers that have registered in this cluster, durably: so that a master that has just started can tell
// an operator who is still away. Nothing else is concluded from it, and locations are never persisted.
//
// 1. A row per server: where it was reached last, its rack, its software. It is written when one of these changes.
// 2. At most kMax: beyond, one that is away makes room.
// 3. Who is away although nothing is missed is forgotten (ForgetAway), and whom an operator wants forgotten; it is known
//    again when it registers.
// Runs on the master's executor.
#pragma once

#include <map>

#include "common/base/ids.h"
#include "common/env/env.h"
#include "master/servers/server_table.h"
#include "master/store/meta_store.h"
#include "proto/client_master.pb.h"

namespace picket {

class KnownServers {
 public:
  KnownServers(Env& env, MetaStore& store, ServerTable& servers);

  // After MetaStore::Open.
  Status Load();
  // Notes who registers, as long as the store takes changes.
  Task<> Run();
  // The rows of servers that have not registered with this master go, at the next note.
  void ForgetAway() { forget_away_ = true; }

  // Into `batch`, until it registers again.
  void Forget(Batch* batch, ServerId server);

  // Server, address, rack and software.
  const std::map<ServerId, proto::ServerReport>& all() const { return known_; }

  static constexpr size_t kMax = ServerTable::kMaxServers;

 private:
  // What has changed, into `batch`.
  void Note(Batch* batch);

  Env& env_;
  MetaStore& store_;
  ServerTable& servers_;
  bool forget_away_ = false;
  std::map<ServerId, proto::ServerReport> known_;
};

}  // namespace picket
