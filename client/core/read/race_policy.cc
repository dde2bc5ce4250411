#include "client/core/read/race_policy.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {
namespace {

// If a second server is no quicker than the first, a third one is unlikely to be.
int Patience(const RaceFacts& race) { return race.running > 1 || race.withdrew ? peer_policy::kBusyFactor : 1; }

Mono SilentAt(const RaceFacts& race) {
  // Where every replica is slow, silence is normal, and asking all of them would multiply the load.
  const Nanos usual = std::max(race.quickest.value_or(0s), race.backlog);
  const Nanos silence = std::max(2 * usual, race.coded ? peer_policy::kCodedSilence : peer_policy::kSilence);
  return race.heard_at + (silence * Patience(race));
}

Mono HedgeAt(const RaceFacts& race) {
  if (!race.timed || !race.may_hedge || PICKET_MUTANT(client_read_hedge)) return Mono::max();
  const Nanos late = race.quickest ? std::max(peer_policy::kWorthChanging, *race.quickest * peer_policy::kMuchSlower)
                                   : peer_policy::kReadTimeout * Patience(race);
  // A second request cannot overtake this client's other reads on the client's own link.
  return race.asked_at + std::max(late * race.cost, race.large ? 2 * race.backlog : 0ns);
}

// This needs no budget: it moves load only to a server that has room, and new reads avoid the slow one.
bool NeedsRescue(const RaceFacts& race) {
  const Nanos waited = race.now - race.asked_at;
  if (!race.timed || waited < peer_policy::kRescueAfter || race.running > 1 || !race.predicted_next) return false;
  const Nanos elsewhere = *race.predicted_next * race.cost;
  const Nanos slow = elsewhere * peer_policy::kMuchSlower;
  return elsewhere < peer_policy::kRescueAfter && waited >= slow && race.predicted_here.value_or(waited) > slow;
}

}  // namespace

RaceStep NextRaceStep(const RaceFacts& race) {
  const bool overdue = race.now >= race.deadline;
  const bool alive = race.running > 0 && race.oldest_asked_at + peer_policy::kProvenAliveAfter <= race.now;
  if (overdue && (!alive || PICKET_MUTANT(client_read_waits_for_busy))) return {RaceStep::kGiveUp};
  const Mono limit = overdue ? race.now + peer_policy::kSilence : race.deadline;
  if (!race.untried) return {race.running == 0 ? RaceStep::kGiveUp : RaceStep::kWait, limit};
  if (race.running == 0 || race.refused) return {RaceStep::kAskNext};
  const bool review = race.now >= race.review_at;
  const Mono silent_at = SilentAt(race);
  const Mono hedge_at = HedgeAt(race);
  if (review && race.now >= silent_at) return {RaceStep::kAskSilent};
  if (NeedsRescue(race) && !PICKET_MUTANT(client_read_rescue)) return {RaceStep::kAskRescue};
  if (review && race.now >= hedge_at) return {RaceStep::kAskHedge};
  return {RaceStep::kWait, review ? std::min({limit, silent_at, hedge_at}) : std::min(limit, race.review_at)};
}

}  // namespace picket
