// Primary leases as the master counts them, in memory (design §2).
//
// 1. A lease names the primary to readers and to the appenders of a shared session. Safety comes from version and
//    members (F19), so no grant waits for a lease, and the table may be lost with the process.
// 2. It is counted from the receipt of the primary's answer that the grant uses, or of the heartbeat that
//    extends it: never earlier than the primary counts. The primary counts from before that answer left.
// 3. A server that comes back with another incarnation has no lease any more (D4).
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>

#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

class LeaseTable {
 public:
  struct Lease {
    Version version;
    ServerId primary;
    Incarnation incarnation;
    Mono end;
    uint64_t length = 0;  // the chunk had when it was granted; 0 after a master's start
  };
  LeaseTable(Env& env, Nanos period) : env_(env), period_(period) {}

  Nanos period() const { return period_; }

  // `answered`: when the primary's answer for this version was received.
  void Grant(ChunkId chunk, Version version, ServerId primary, Incarnation incarnation, Mono answered,
             uint64_t length = 0);
  // One more period from now, for the holder itself, also when this table has forgotten it with an earlier
  // process. False when another lease is known. The caller has checked that the version is committed, no
  // attempt is under way, and the server is a member of that incarnation.
  bool Extend(ChunkId chunk, Version version, ServerId primary, Incarnation incarnation);
  // Released, revoked, sealed or deleted.
  void Void(ChunkId chunk);
  void ServerRestarted(ServerId server, Incarnation now);

  // The lease that runs.
  std::optional<Lease> Find(ChunkId chunk) const;

  // Forgets what has run out among the next kSweptAtOnce. True at the end of the table; the next call begins again.
  bool Sweep();
  size_t size() const { return leases_.size(); }

  static constexpr size_t kSweptAtOnce = 8192;

 private:
  bool IsOfEarlierBoot(const Lease& lease) const;

  Env& env_;
  const Nanos period_;
  std::map<ChunkId, Lease> leases_;
  std::map<ServerId, Incarnation> boots_;  // one for each row of the ServerTable
  ChunkId sweep_from_;
};

}  // namespace picket
