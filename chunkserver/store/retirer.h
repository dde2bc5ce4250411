// How a replica leaves: its lease ends, a durable tombstone stays, its bytes go to quarantine, and the next
// heartbeat tells the master.
// Runs on the chunkserver's executor.
#pragma once

#include "chunkserver/fence/lease_holder.h"
#include "chunkserver/fence/order_gate.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"

namespace picket::cs {

class Retirer {
 public:
  Retirer(Env& env, OrderGate& gate, ReplicaStore& store, LeaseHolder& leases, ChangeLog& changes,
          const TokenVerifier& keys)
      : env_(env), gate_(gate), store_(store), leases_(leases), changes_(changes), keys_(keys) {}

  // Durable on return. REQUIRES: the chunk's lock, and a replica that is no tombstone.
  Task<Status> Retire(ReplicaPtr replica, Retired why);

 private:
  Env& env_;
  OrderGate& gate_;
  ReplicaStore& store_;
  LeaseHolder& leases_;
  ChangeLog& changes_;
  const TokenVerifier& keys_;
};

}  // namespace picket::cs
