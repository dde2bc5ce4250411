// Whether a read waits, asks another replica, or gives up. Pure.
#pragma once

#include <cstddef>
#include <optional>

#include "common/rpc/peer_policy.h"

namespace picket {

struct RaceFacts {
  Mono now;
  Mono deadline;
  size_t running = 0;    // requests
  Mono oldest_asked_at;  // of those
  bool untried = false;  // there is another replica
  bool refused = false;  // a request has failed since the last one was sent
  Mono review_at;        // `until` of the last wait: neither silence nor a hedge is considered sooner

  Mono asked_at;  // of the newest request
  Mono heard_at;  // the same, or the last progress since
  bool coded = false;
  bool large = false;
  int cost = 1;        // how many pieces the next server would read to answer
  bool timed = false;  // the newest request is for stored bytes, so its latency is comparable
  bool may_hedge = false;
  bool withdrew = false;          // a second request was cancelled, because its server was no quicker
  std::optional<Nanos> quickest;  // these four are from the PeerTable
  Nanos backlog{};
  std::optional<Nanos> predicted_here;
  std::optional<Nanos> predicted_next;
};

struct RaceStep {
  enum Action {
    kWait,
    kGiveUp,
    kAskNext,    // no request is running, or one has failed
    kAskSilent,  // the newest one makes no progress
    kAskRescue,  // the next server has room, and would answer at once
    kAskHedge,   // the newest one takes much longer than the quickest replica does; subject to the budget
  } action;
  Mono until = {};  // of a wait
};

RaceStep NextRaceStep(const RaceFacts& race);

}  // namespace picket
