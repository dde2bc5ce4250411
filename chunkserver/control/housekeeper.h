// The disk work that belongs to heartbeats, done in the background so that a slow disk delays none (I245): measuring
// free space, and removing the tombstones and quarantined replicas that the master has agreed to.
// Runs on the chunkserver's executor.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "chunkserver/control/registrar.h"
#include "chunkserver/store/tombstones.h"
#include "common/obs/background_tasks.h"

namespace picket::cs {

class Housekeeper {
 public:
  // `beat_soon` is called when more is likely to wait for the master's consent.
  Housekeeper(Env& env, const Self& self, ServerState& state, ReplicaStore& store, TokenVerifier& keys,
              Registrar& registrar, BackgroundTasks& tasks, std::function<void()> beat_soon)
      : env_(env),
        state_(state),
        store_(store),
        registrar_(registrar),
        tasks_(tasks),
        tombstones_(env, self, state, store, keys),
        beat_soon_(std::move(beat_soon)),
        measured_(env) {}

  // A new measurement if the disks give one within kMeasureTime, or else the previous one. Waits for a disk that has
  // not answered for kHungAfter: the heartbeats stop, and the master stops relying on this server.
  Task<proto::Space> Space();
  // Adds what could be removed.
  void Offer(proto::HeartbeatRequest* beat);
  // Starts to remove what `beat`, which left at `sent`, has offered and `answer` agrees to.
  void Accept(const proto::HeartbeatRequest& beat, const proto::HeartbeatResponse& answer, Mono sent);
  void Stop() { stopped_ = true; }

  static constexpr Nanos kMeasureTime = 100ms;
  static constexpr Nanos kHungAfter = 10s;
  static constexpr size_t kMaxExpired = 4000;  // quarantined replicas in one heartbeat
  static constexpr size_t kBacklog = 100;      // so many removals at once suggest that there are more
  // Consent to a purge rests on the chunk's other replicas, which may be lost at any time (I246).
  static constexpr Nanos kConsentTime = 5s;

 private:
  Task<> Measure();
  void NotePutLogs();
  // The master has agreed to the purge of so many replicas.
  void NotePurgesDue(size_t count);
  Task<> Purge(std::vector<std::string> names, Epoch epoch, Mono until);
  Task<Status> PurgeOne(std::string name, std::function<bool()> agreed);
  Task<> ForgetTombstones();

  Env& env_;
  ServerState& state_;
  ReplicaStore& store_;
  Registrar& registrar_;
  BackgroundTasks& tasks_;
  Tombstones tombstones_;
  const std::function<void()> beat_soon_;
  Signal measured_;
  std::optional<proto::Space> space_;
  std::optional<Mono> measuring_since_;
  // The quarantine is offered only when a measurement has followed the last purge. Otherwise more would be purged for
  // room than is lacking.
  uint64_t purges_begun_ = 0;
  uint64_t purges_ended_ = 0;
  uint64_t purges_measured_ = 0;
  uint64_t replicas_purged_ = 0;
  bool offered_quarantine_ = false;  // in the last heartbeat
  bool forgetting_ = false;
  bool forgetting_fails_ = false;  // in the last attempt
  bool stopped_ = false;
};

}  // namespace picket::cs
