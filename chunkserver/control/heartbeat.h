// The conversation with the master: register, beat, and begin again whenever that ends, for whatever
// reason and for ever (HDFS-7009). Without a master the server goes on serving what it may. When its last disk has
// failed, it says so once and then is silent, so that every master counts it as dead.
// Runs on the chunkserver's executor.
#pragma once

#include <functional>
#include <string>

#include "chunkserver/control/housekeeper.h"
#include "chunkserver/control/registrar.h"
#include "chunkserver/control/standby_reports.h"
#include "chunkserver/data/write_pace.h"
#include "chunkserver/fence/lease_holder.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/change_log.h"
#include "common/env/sync.h"
#include "common/rpc/stats.h"

namespace picket::cs {

class Heartbeat {
 public:
  Heartbeat(Env& env, const Self& self, ServerState& state, ReplicaStore& store, LeaseHolder& leases,
            ChangeLog& changes, Registrar& registrar, MasterChannel& master, StandbyReports& standbys,
            TokenVerifier& verifier, WritePace& pace, const RpcStats& served, BackgroundTasks& tasks)
      : env_(env),
        self_(self),
        state_(state),
        store_(store),
        leases_(leases),
        changes_(changes),
        registrar_(registrar),
        master_(master),
        standbys_(standbys),
        verifier_(verifier),
        pace_(pace),
        served_(served),
        housekeeper_(env, self, state, store, verifier, registrar, tasks, [this] { BeatSoon(); }),
        stopping_(env) {
    pace_.OnSlow([this] { BeatSoon(); });
    verifier_.OnUnknownKey([this] { BeatSoon(); });
    master_.WatchAlways(self.cluster, [this] {
      found_ = true;
      stopping_.NotifyAll();
    });
  }

  // Until Stop.
  Task<> Run();
  void Stop() {
    stopped_ = true;
    housekeeper_.Stop();
    stopping_.NotifyAll();
  }
  // `call` runs before each beat.
  void OnBeat(std::function<void()> call) { on_beat_ = std::move(call); }
  bool registered() const { return registered_; }
  // The code of what the master, or the way there, said last instead of an answer; empty: it answers.
  const std::string& complaint() const { return complaint_; }
  // The next beat does not wait for its time, only for kSoonest after the last one.
  void BeatSoon() {
    soon_ = true;
    stopping_.NotifyAll();
  }

  static constexpr size_t kMaxChanges = 5000;  // in one heartbeat
  static constexpr size_t kFewChanges = 128;   // at first, and while heartbeats are slow
  static constexpr Nanos kSoonest = 200ms;     // between two beats
  static constexpr Nanos kFirstPause = 200ms;
  static constexpr Nanos kLongestPause = 10s;

 private:
  bool DisksHaveFailed() const { return registrar_.options().describe_disks().disks() == proto::Space::DISKS_FAILED; }
  Task<> AwaitBeat(Nanos pause);
  // Beats until the session is lost; says why.
  Task<Error> BeatUntilLost(MasterSession session);
  Task<Result<proto::HeartbeatResponse>> BeatOnce(const MasterSession* session);
  void LearnStandbys(const std::vector<std::string>& addresses);
  // Says it once for each new reason.
  void Complain(const Error& e);

  Env& env_;
  const Self& self_;
  ServerState& state_;
  ReplicaStore& store_;
  LeaseHolder& leases_;
  ChangeLog& changes_;
  Registrar& registrar_;
  MasterChannel& master_;
  StandbyReports& standbys_;
  TokenVerifier& verifier_;
  WritePace& pace_;
  std::function<void()> on_beat_;
  const RpcStats& served_;
  Housekeeper housekeeper_;
  size_t change_limit_ = kFewChanges;
  uint64_t beats_ = 0;  // rises over sessions too
  int64_t clock_offset_ms_ = 0;  // from the master, at the last heartbeat
  uint64_t limits_digest_ = 0;
  Signal stopping_;
  bool stopped_ = false;
  bool registered_ = false;
  bool soon_ = false;
  bool told_disks_failed_ = false;  // in the last heartbeat that was answered
  bool found_ = false;              // a master has become active: nothing waits
  std::string complaint_;
};

}  // namespace picket::cs
