// Has each chunkserver try its links to other chunkservers (PROBE_LINKS), and write a chunk (test_chunk.h). The results
// are only reported.
//
// 1. A probe takes the next few peers, so all links have their turn and the cost does not grow with their number.
// 2. A failure counts only if it repeats while both ends send their heartbeats on time. A server that is stopped,
//    stalled or restarting is left to the other checks.
// 3. It then counts until a probe succeeds or an end stops being live. A new registration proves nothing (I831).
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/identity/cluster_secret.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/status/test_chunk.h"

namespace picket {

class WriteProbe {
 public:
  static constexpr Nanos kTick = 2s;
  static constexpr Nanos kTimeout = 30s;
  static constexpr Nanos kStall = 3s;       // a heartbeat is so much overdue
  static constexpr size_t kMaxAtOnce = 32;  // and in one tick
  static constexpr size_t kPeers = 4;       // new ones in a probe, and as many that have failed
  static constexpr size_t kMaxSuspects = 2;

  struct Parts {
    const ServerTable& servers;
    const Serving& serving;
    const ClusterSecret& secret;
    Orders& orders;
    const TokenKeys& keys;
    Nanos interval;
    Nanos heartbeat;
    uint64_t chunk_size;  // a server without that much space gets no test chunk
  };
  WriteProbe(Env& env, Parts parts) : env_(env), in_(parts) {}

  // Starts the probes that have been due for longest. To be called every kTick.
  void Advance();
  // A writer has blamed that server: it and the links to it are tried first.
  void Suspect(ServerId id);
  // Whether the server has answered a probe that began after `since`.
  bool AnsweredSince(ServerId id, Mono since) const;
  std::vector<std::string> Findings() const;
  // The servers that have stored their last test chunk, and have no failure that counts or awaits its repetition.
  size_t CountPassed() const;

 private:
  struct Failure {
    std::string what;
    ServerId other_end;
    Mono first;  // when the first of the failed probes began
    Mono first_ended;
    std::optional<Mono> repeated = {};
    bool counts = false;
  };
  struct State {
    Incarnation incarnation;
    Mono disturbed;  // when it was last seen to stall or restart
    Mono links_due;
    Mono write_due;
    ServerId last_peer;
    bool asking = false;
    bool written = false;
    std::optional<Mono> answered = {};          // when the last answered probe began
    std::map<ServerId, Failure> failures = {};  // by peer; the server's own ID stands for its test chunk
  };

  // Null unless it is live and in service.
  const Server* Working(ServerId id) const;
  bool TakesProbes(ServerId id) const;
  bool TakesTestChunk(ServerId id) const;
  bool IsSteadySince(ServerId id, Mono since) const;
  void WatchServers();
  void Review(ServerId id, State* state) const;
  std::vector<proto::Hop> ChoosePeers(ServerId id, State* state) const;
  std::optional<proto::Hop> ChooseSecond(ServerId id) const;
  Task<> Probe(ServerId id);
  // A state stays in the map while it is `asking`. Returns whether the server has answered.
  Task<bool> TryLinks(ServerId id, State* state);
  Task<> TryChunk(ServerId id, State* state);
  void NoteFailure(State* state, ServerId key, ServerId other_end, Mono begun, const std::string& what) const;

  Env& env_;
  const Parts in_;
  std::map<ServerId, State> states_;
  std::map<ServerId, Mono> suspects_;  // until when
  size_t asking_ = 0;
};

}  // namespace picket
