// Gives the primary lease of a committed version: the order, and what the writer needs to write.
// Runs on the master's executor.
#pragma once

#include <vector>

#include "common/env/env.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/servers/token_keys.h"
#include "master/writing/files/session_table.h"
#include "master/writing/leases/attempt.h"
#include "proto/client_master.pb.h"

namespace picket {

class LeaseGiver {
 public:
  LeaseGiver(Env& env, SessionTable& sessions, ServerTable& servers, LeaseTable& leases, Orders& orders,
             Attempts& attempts, const TokenKeys& keys)
      : env_(env),
        sessions_(sessions),
        servers_(servers),
        leases_(leases),
        orders_(orders),
        attempts_(attempts),
        keys_(keys) {}

  // The signed token of the committed `record`.
  proto::WriteToken ToToken(const ChunkWriter& writer, const record::Chunk& record) const;
  // What a writer gets for the committed `record` of its chunk: the token, and the members as a chain, the
  // first being the primary; it goes on from `length`.
  proto::WriteGrant ToGrant(const ChunkWriter& writer, const record::Chunk& record, uint64_t length) const;
  // Whose share of the disks the writer uses; empty if it has no session.
  std::string AccountOf(const ChunkWriter& writer) const;

  // Orders the first of the chain to be primary of the attempt's version, which is committed; sent again
  // for the same version when lost (D3). `answered`: when its answer for that version was received (F19).
  Task<Status> Give(Attempt attempt, proto::WriteGrant grant, Mono answered);

 private:
  static constexpr Nanos kTimeout = 4s;
  static constexpr int kTries = 2;

  Env& env_;
  SessionTable& sessions_;
  ServerTable& servers_;
  LeaseTable& leases_;
  Orders& orders_;
  Attempts& attempts_;
  const TokenKeys& keys_;
};

}  // namespace picket
