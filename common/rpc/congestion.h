// How long a silence may be blamed on the network instead of the peer.
//
// On an overloaded link TCP loses packets and backs off, so any connection can pause for seconds, also one that is new
// or carries only a probe. Such a connection has no history of its own. The connections of a process therefore share
// what they have measured. Without congestion the allowance is zero, and a dead peer is noticed as quickly as ever.
// Runs on one executor; the caller passes the time.
#pragma once

#include <algorithm>
#include <map>
#include <memory>

#include "common/env/env.h"
#include "common/env/net.h"

namespace picket {

class Congestion {
 public:
  static constexpr Nanos kMinAllowance = 1s;  // the usual timeouts cover shorter pauses
  static constexpr Nanos kMaxAllowance = 30s;
  static constexpr int kPausesPerOperation = 8;  // by so many allowances its retries may take longer
  static constexpr size_t kMaxPeers = 4096;

  static Congestion& Of(Env& env) {
    if (env.congestion() == nullptr) env.congestion() = std::make_shared<Congestion>();
    return *env.congestion();
  }

  // A transfer is so slow that such pauses must be expected. The cause may be this machine's link, so it counts for
  // every peer.
  void Note(Nanos pause, Mono now) { everywhere_.Raise(pause, now); }
  void NoteAt(const Endpoint& peer, Nanos pause, Mono now) {
    if (pause < kMinAllowance) return;
    PeerAt(peer).confirmed.Raise(pause, now);
    worst_peer_.Raise(pause, now);
  }
  // A partition that has just healed looks the same, so this only makes calls to that peer more patient.
  void NoteSlowHandshake(const Endpoint& peer, Nanos pause, Mono now) { PeerAt(peer).suspected.Raise(pause, now); }

  bool ever() const { return everywhere_.pause > 0ns; }
  // The largest allowance for any peer.
  Nanos Anywhere(Mono now) const { return std::max(Allowance(now), worst_peer_.At(now)); }
  Nanos Allowance(Mono now) const { return everywhere_.At(now); }
  Nanos Allowance(const Endpoint& peer, Mono now) const {
    const auto found = peers_.find(peer);
    if (found == peers_.end()) return Allowance(now);
    return std::max({Allowance(now), found->second.confirmed.At(now), found->second.suspected.At(now)});
  }
  // The same without slow handshakes: what is passed on to others, and keeps a server from being blamed.
  Nanos Confirmed(const Endpoint& peer, Mono now) const {
    const auto found = peers_.find(peer);
    return std::max(Allowance(now), found == peers_.end() ? 0ns : found->second.confirmed.At(now));
  }

 private:
  // Falls by a second in every four.
  struct Estimate {
    Nanos pause{};
    Mono noted;

    Nanos At(Mono now) const { return std::max<Nanos>(pause - (now - noted) / 4, 0ns); }
    void Raise(Nanos to, Mono now) {
      if (to >= std::max(kMinAllowance, At(now))) *this = {std::min(to, kMaxAllowance), now};
    }
  };
  struct Peer {
    Estimate confirmed;
    Estimate suspected;
  };
  Peer& PeerAt(const Endpoint& peer) {
    if (peers_.size() >= kMaxPeers && !peers_.contains(peer)) peers_.clear();
    return peers_[peer];
  }

  Estimate everywhere_;
  Estimate worst_peer_;
  std::map<Endpoint, Peer> peers_;
};

}  // namespace picket
