// Has each chunkserver try its disks and its links to other chunkservers (PROBE_WRITE). The results are only reported.
//
// 1. A probe takes the next few peers, so all links have their turn and the cost does not grow with their number.
// 2. A failure counts only if it repeats while both ends keep their sessions and send heartbeats. A server that is
//    stopped, paused or restarting is left to the other checks.
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/identity/cluster_secret.h"
#include "master/chunks/servers/server_table.h"
#include "proto/cluster_status.pb.h"

namespace picket {

class WriteProbe {
 public:
  static constexpr Nanos kTick = 2s;
  static constexpr Nanos kTimeout = 30s;
  static constexpr size_t kMaxAtOnce = 32;  // and in one tick
  static constexpr size_t kPeers = 4;       // new ones in a probe, and as many that have failed
  static constexpr size_t kMaxSuspects = 2;

  WriteProbe(Env& env, const ServerTable& servers, const ClusterSecret& secret, Nanos interval)
      : env_(env), servers_(servers), secret_(secret), interval_(interval) {}

  // Starts the probes that have been due for longest. To be called every kTick.
  void Advance();
  // A writer has blamed that server: it and the links to it are tried first.
  void Suspect(ServerId id);
  // Whether the server has answered a probe that began after `since`, in its present session.
  bool AnsweredSince(ServerId id, Mono since) const;
  std::vector<std::string> Findings() const;

 private:
  struct Failure {
    std::string cause;
    uint64_t session = 0;  // of the target
    Mono first;
    std::optional<Mono> repeated = {};
  };
  struct State {
    uint64_t session = 0;
    Mono due;
    bool asking = false;
    std::optional<Mono> answered = {};  // never by an older release
    ServerId last_peer = {};
    std::map<ServerId, Failure> failures = {};  // by target; the server's own ID stands for its disks
  };
  // As it was when the probe began.
  struct Target {
    ServerId id;
    uint64_t session = 0;
    Mono heard;
  };

  // Null unless it is live and in service, in that session.
  const Server* Working(ServerId id, uint64_t session) const;
  // The server itself, and then its peers.
  std::vector<Target> ChooseTargets(ServerId id, State* state) const;
  Task<> Probe(std::vector<Target> targets);
  void Note(State* state, const Target& target, const std::string& failure) const;

  Env& env_;
  const ServerTable& servers_;
  const ClusterSecret& secret_;
  const Nanos interval_;
  std::map<ServerId, State> states_;
  std::map<ServerId, Mono> suspects_;  // until when
  size_t asking_ = 0;
};

}  // namespace picket
