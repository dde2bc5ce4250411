// Whether the mount has a lease on its cached names, and whether it should ask for one. Pure.
//
//   State   Meaning                                                  Left by
//   kNone   No lease. The next poll asks for one if it is wanted.    Grant, Park
//   kIdle   No lease, and a long poll that wants none is waiting.    Use if the lease is wanted, Drop, Deny
//   kHeld   A lease, which is valid until end().                     Drop, Deny
//
// The lease is wanted for a second after each use of a name, unless the master has just denied it.
#pragma once

#include <algorithm>

#include "common/env/env.h"

namespace picket::mount {

class LeaseTerm {
 public:
  enum class State : uint8_t { kNone, kIdle, kHeld };
  static constexpr Nanos kWantedFor = 1s;

  State state() const { return state_; }
  Mono end() const { return state_ == State::kHeld ? end_ : Mono(); }
  bool IsValid(Mono now) const { return now < end(); }
  bool IsWanted(Mono now) const { return now < wanted_until_ && now >= denied_until_; }
  Mono denied_until() const { return denied_until_; }

  // A name is needed. Returns whether the waiting poll must be replaced by one that asks for the lease.
  bool Use(Mono now) {
    wanted_until_ = now + kWantedFor;
    const bool wakes = state_ == State::kIdle && IsWanted(now);
    if (wakes) state_ = State::kNone;
    return wakes;
  }
  void Grant(Mono until) {
    end_ = std::max(end(), until);
    state_ = State::kHeld;
  }
  void Park() { state_ = State::kIdle; }
  void Drop() { state_ = State::kNone; }
  // The mount is to ask for no lease, and for no new holder, until then.
  void Deny(Mono until) {
    denied_until_ = until;
    state_ = State::kNone;
  }

 private:
  State state_ = State::kNone;
  Mono end_;
  Mono wanted_until_;
  Mono denied_until_;
};

}  // namespace picket::mount
