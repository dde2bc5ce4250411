// Whether the chunkservers vouch for this master's history, which a master needs to acknowledge a change (I1460).
//
// A master that a restore has replaced can learn that only from a chunkserver. While it reaches none, it cannot tell a
// power cut from its own replacement, so it must wait. Pure: the caller passes the time.
//
//   kStarting --Witness, from half of the servers--> kLeased <--Witness or Heartbeat, from half of the servers--+
//       |                                               | Waive, once the lease has lapsed                      |
//       +--------------------Waive--------------------> kWaived ------------------------------------------------+
//
// A start needs half of the servers, because one that was down during the restore still vouches for the old history,
// and often boots together with the old master. Afterwards any one server renews the lease.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>

#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

class Confirmation {
 public:
  // When no heartbeat has come for a little longer than their interval, the master is in doubt, and asks the servers.
  // Its lease lapses kTimeToAsk later: after 6 s in all, unless heartbeats are further apart than 3 s.
  static constexpr Nanos kTimeToAsk = 2500ms;
  void SetHeartbeatInterval(Nanos interval) { doubt_after_ = std::max<Nanos>(doubt_after_, interval + 500ms); }

  bool Holds(Mono now) const { return state_ == State::kWaived || now < until_; }
  bool InDoubt(Mono now) const { return state_ != State::kWaived && now >= heard_ + doubt_after_; }
  // Whether or not the lease has lapsed.
  bool leased() const { return state_ == State::kLeased; }
  // Until it is leased: how many servers have vouched.
  size_t witnesses() const { return witnesses_.size(); }

  // The server had a mark of this history at `asked` or later. `expected`, the number of servers that should be
  // running, matters only until it is leased.
  void Witness(ServerId server, Mono asked, size_t expected);
  // A registered server's heartbeat has arrived.
  void Heartbeat(ServerId server, Mono now, size_t expected);
  // The master's process has stood still. A quick restore may have fitted into that time, so it is in doubt.
  void Pause();
  // Every server that was asked is not running, although its machine is. A restore needs a running one, so a lease that
  // has held until then goes on. After a pause it ends instead: the servers may have run in between.
  void AllStopped(Mono asked);
  // An operator vouches for the history, until the servers do so again.
  void Waive(Mono now);

 private:
  enum class State : uint8_t { kStarting, kLeased, kWaived };
  void Renew(Mono heard);
  Nanos lease() const { return doubt_after_ + kTimeToAsk; }

  Nanos doubt_after_ = 3500ms;
  State state_ = State::kStarting;
  std::set<ServerId> witnesses_;  // unless kLeased; at most half of the servers
  Mono heard_ = Mono::min();
  Mono until_ = Mono::min();
  std::optional<Mono> first_late_beat_;
  bool paused_ = false;  // since the last renewal
};

}  // namespace picket
