// ChunkReader: which replica is asked for a piece, when another one is asked too, and what becomes of the loser.
#include <algorithm>
#include <array>

#include "client/core/read/chunk_reader.h"
#include "client/core/session/local_shortage.h"
#include "common/base/mutation.h"
#include "common/env/compute.h"

namespace picket {
namespace {

// The error is about the server, not about what was asked.
bool IsServerFailure(const Error& error) {
  if (IsAboutOtherFragments(error) || IsLocalShortage(error)) return false;
  const Code code = error.code;
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kConnectionLost ||
         code == Code::kCorrupt || code == Code::kIoError;
}

}  // namespace

Mono ChunkReader::Race::NextDeadline(Mono deadline) const {
  // A long wait for a busy server does not use up the time for a new connection, or for the other replicas.
  const auto lost = [](const Refusal& r) { return r.error.code == Code::kConnectionLost; };
  const bool hopeful = refusals.size() < place.replicas.size() || std::ranges::any_of(refusals, lost);
  return Extended(alive && hopeful ? std::max(deadline, *alive + kGiveUpAfter) : deadline);
}

std::vector<ReplicaPlace> ChunkReader::OrderForCoded(const Race& race) const {
  const Mono now = env_.Now();
  // Consecutive pieces of a lost fragment are decoded by different servers.
  const uint64_t spread = (race.lane ^ master_->client().value) + race.offset / FragmentLayout::kPieceSize;
  const std::vector<ReplicaPlace>& all = race.place.replicas;
  const std::vector<ServerId> slow = peers_.Slow(all, race.large(), now, race.cost());
  std::vector<std::pair<std::array<bool, 4>, size_t>> ranks;
  ranks.reserve(all.size());
  for (size_t i = 0; i < all.size(); ++i) {
    const bool failed = peers_.Failed(all[i].server, now) && !PICKET_MUTANT(client_coded_avoids);
    const bool is_slow = std::ranges::find(slow, all[i].server) != slow.end();
    ranks.emplace_back(std::array{failed, is_slow, !race.Direct(all[i]), all[i].last_choice}, i);
  }
  std::ranges::sort(ranks);
  std::vector<ReplicaPlace> order;
  order.reserve(all.size());
  // Equally good servers take turns.
  for (auto first = ranks.begin(); first != ranks.end();) {
    const auto end = std::find_if(first, ranks.end(), [&](const auto& other) { return other.first != first->first; });
    const auto count = static_cast<uint64_t>(end - first);
    for (uint64_t i = 0; i < count; ++i)
      order.push_back(all[first[static_cast<ptrdiff_t>((spread + i) % count)].second]);
    first = end;
  }
  return order;
}

std::vector<ReplicaPlace> ChunkReader::Order(const Race& race) const {
  if (race.place.code) return OrderForCoded(race);
  const Mono now = env_.Now();
  // One client keeps to one replica in a lane, different clients to different ones.
  const uint64_t spread = race.lane ^ master_->client().value;
  const ServerId preferred = race.place.sealed ? ServerId() : race.place.primary;
  auto order = peers_.Order(race.place.replicas, preferred, spread, now);
  const auto avoided = std::ranges::find_if(
      order, [&](const ReplicaPlace& replica) { return replica.last_choice || peers_.Failed(replica.server, now); });
  const auto to_front = [&](auto replica) { std::rotate(order.begin(), replica, replica + 1); };
  const auto has_socket = [&](const ReplicaPlace& replica) { return env_.net().HasLocalSocket(replica.endpoint); };
  if (race.place.sealed) {
    const auto local = std::find_if(order.begin(), avoided, [&](const ReplicaPlace& replica) {
      return has_socket(replica) || (!local_host_.empty() && replica.endpoint.host == local_host_);
    });
    if (local != avoided) to_front(local);
  }
  for (const ServerId slow : peers_.Slow(race.place.replicas, race.large(), now)) {
    const auto at = std::ranges::find(order.begin(), avoided, slow, &ReplicaPlace::server);
    if (at != avoided && !PICKET_MUTANT(client_read_slow_last)) std::rotate(at, at + 1, avoided);
  }
  if (race.place.sealed && race.large() && avoided != order.begin() && !PICKET_MUTANT(client_read_spread)) {
    // A local server that is merely busy is still cheaper than the network.
    const bool stays_local = has_socket(order.front());
    const auto expected = [&](const ReplicaPlace& replica) {
      return stays_local && !has_socket(replica) ? Nanos::max() : peers_.Expected(replica.server, now);
    };
    const auto soonest = std::ranges::min_element(order.begin(), avoided, {}, expected);
    if (expected(*soonest) + peer_policy::kWorthChanging <= expected(order.front())) to_front(soonest);
  }
  // Only the primary knows the current length of an open chunk, so it is asked for that even after a failure.
  const auto primary = std::ranges::find(order, preferred, &ReplicaPlace::server);
  if (race.size == 0 && primary != order.end()) to_front(primary);
  return order;
}

RaceFacts ChunkReader::FactsOf(const Race& race, Mono end) const {
  const size_t asked = race.asked_at.size();
  RaceFacts facts;
  facts.now = env_.Now();
  facts.deadline = race.Extended(end);
  facts.running = race.running.size();
  facts.untried = asked < race.order.size();
  if (race.running.empty()) return facts;
  const auto oldest = std::ranges::find(race.order, race.running.front(), &ReplicaPlace::server);
  facts.oldest_asked_at = race.asked_at[oldest - race.order.begin()];
  if (!facts.untried) return facts;
  facts.refused = race.refusals.size() > race.known_refusals;
  facts.review_at = race.review_at;
  facts.asked_at = race.asked_at.back();
  facts.heard_at = std::max(facts.asked_at, race.progressed.value_or(facts.asked_at));
  facts.coded = race.place.code.has_value();
  facts.large = race.large();
  facts.cost = race.cost();
  // A server that decodes takes long, and replaces slow inputs by itself.
  facts.timed = race.size > 0 && race.Direct(race.order.front()) && race.Direct(race.order[asked - 1]);
  facts.may_hedge = race.may_hedge;
  facts.withdrew = static_cast<bool>(race.withdrawn);
  facts.quickest = peers_.Quickest(race.order, facts.large, facts.now);
  facts.backlog = peers_.Backlog();
  facts.predicted_here = peers_.Predicted(race.newest(), facts.large, facts.now);
  facts.predicted_next = peers_.Predicted(race.order[asked].server, facts.large, facts.now);
  return facts;
}

bool ChunkReader::PrepareToAsk(Race* race, RaceStep::Action reason, const RaceFacts& facts) {
  if (reason == RaceStep::kAskNext) return true;
  const Mono now = facts.now;
  const bool guess = reason == RaceStep::kAskSilent || (reason == RaceStep::kAskHedge && !facts.quickest);
  if (guess && race->asked_at.size() == 1) race->doubted = race->newest();
  if (reason == RaceStep::kAskSilent) {
    peers_.NoteFailed(race->newest(), now);
    return true;
  }
  // Its latency is at least this, and later reads should know that before it answers.
  peers_.NoteLatency(race->newest(), race->large(), 2 * (now - race->asked_at.back()), now);
  if (reason == RaceStep::kAskRescue) return true;
  race->may_hedge = false;
  const int debt = shared_->hedge_debt + peer_policy::kReadsPerHedge;
  if (debt > peer_policy::kHedgeBurst * peer_policy::kReadsPerHedge && !PICKET_MUTANT(client_read_budget)) return false;
  shared_->hedge_debt = debt;
  env_.Reached("read_hedged");
  return true;
}

Task<> ChunkReader::RunRace(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race, Mono end) {
  race->order = self->Order(*race);
  if (self->shared_->hedge_debt > 0) --self->shared_->hedge_debt;
  while (!race->won) {
    self->WithdrawNeedless(race.get());
    const RaceFacts facts = self->FactsOf(*race, end);
    const RaceStep step = NextRaceStep(facts);
    if (step.action == RaceStep::kGiveUp) co_return;
    if (facts.now >= facts.deadline) race->alive = facts.now;
    if (step.action == RaceStep::kWait) {
      race->review_at = step.until;
      co_await race->news.WaitFor(std::min(step.until - facts.now, peer_policy::kRescueAfter));
    } else if (self->PrepareToAsk(race.get(), step.action, facts)) {
      const ReplicaPlace& next = race->order[race->asked_at.size()];
      race->asked_at.push_back(facts.now);
      race->running.push_back(next.server);
      race->known_refusals = race->refusals.size();
      race->review_at = facts.now;
      self->peers_.Began(next.server, race->large(), facts.now);
      self->env_.Spawn(Ask(self, race, next));
    }
  }
}

proto::ReadRequest ChunkReader::RequestFor(const Race& race, const ReplicaPlace& replica) const {
  proto::ReadRequest request;
  request.set_chunk(race.place.chunk.value);
  request.set_version(race.place.version.value);
  if (race.place.token) *request.mutable_token() = *race.place.token;
  request.set_offset(race.offset);
  request.set_length(static_cast<uint32_t>(race.size));
  request.set_fragment(race.place.StoredAs(replica).value);
  if (race.Direct(replica)) return request;
  // Whoever stores the piece has failed or is slow, or this server would not be asked.
  for (const ReplicaPlace& other : race.place.replicas) {
    if (other.server != replica.server && (race.Direct(other) || peers_.Failed(other.server, env_.Now()))) {
      request.add_failed_servers(other.server.value);
    }
  }
  return request;
}

Task<> ChunkReader::Ask(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race, ReplicaPlace replica) {
  proto::ReadRequest request = self->RequestFor(*race, replica);
  const Mono asked_at = self->env_.Now();
  auto channel = self->channels_.Get(replica.endpoint, race->lane);
  const bool whole_chunk = race->place.sealed && race->offset == 0 && race->size >= race->place.length;
  request.set_exact_range(race->size > 0 && race->size <= kMaxExactRange && !whole_chunk);
  // Over TCP, somebody in the middle could relay the request into the socket, and would get the descriptor.
  DescriptorCache& descriptors = self->shared_->descriptors;
  request.set_wants_descriptor(channel->on_local_socket() &&
                               descriptors.CountRead(self->user_, race->place, race->offset, race->size));
  auto reply = co_await channel->Call(proto::READ, request.SerializeAsString(), Payload(), kBusyServerTimeout,
                                      {race, replica.server.value});
  if (reply && request.wants_descriptor()) descriptors.Keep(self->user_, race->place, replica.server, *reply, asked_at);
  std::vector<uint32_t> crcs;
  if (reply && self->env_.WorthAThread(reply->payload.size())) {
    crcs = co_await ComputePieceCrcs(&self->env_, 0, reply->payload.buffer());
  }
  std::erase(race->running, replica.server);
  const bool answered = reply.has_value();
  const bool lost_race = race->won.has_value();
  auto bytes = self->Judge(*race, replica.server, std::move(reply), std::move(crcs));
  const Mono now = self->env_.Now();
  self->peers_.Ended(replica.server, race->large(), {.served = answered, .abandoned = lost_race}, now);
  if (bytes) {
    if (race->Direct(replica)) self->peers_.NoteLatency(replica.server, race->large(), now - asked_at, now);
    if (now - std::max(asked_at, race->progressed.value_or(asked_at)) < peer_policy::kSilence) {
      self->peers_.ClearFailed(replica.server, now);
    }
    if (!lost_race) {
      race->won = std::move(*bytes);
      race->degraded = !race->Direct(replica);
      self->CancelLosers(*race);
    }
  } else if (replica.server != race->withdrawn) {
    Error error = std::move(bytes).error();
    const bool cancelled = lost_race && error.code == Code::kConnectionLost;
    if (IsServerFailure(error) && !cancelled) self->peers_.NoteFailed(replica.server, now);
    if (answered && error.code == Code::kCorrupt) self->env_.Spawn(Complain(self, race, replica));
    race->refusals.push_back({replica, std::move(error)});
  }
  race->news.NotifyAll();
}

// The first server was only busy, and the second is no quicker. Both would send the whole piece over full links.
void ChunkReader::WithdrawNeedless(Race* race) {
  if (!race->resumed || !race->large() || race->withdrawn || race->asked_at.size() != 2 || race->running.size() != 2)
    return;
  const Mono now = env_.Now();
  const ReplicaPlace& second = race->order[1];
  if (now - *race->resumed >= peer_policy::kSilence || now - race->asked_at[1] < 2 * peer_policy::kSilence) return;
  if (peers_.Outstanding(second.server) > 1) return;
  race->withdrawn = second.server;
  race->may_hedge = true;
  peers_.ClearFailed(race->doubted, now);
  channels_.Disconnect(second.endpoint);
}

// A response that is already in the server's socket can be stopped only by closing the connection. That is worth a
// new handshake if the transfer is slow and no other read uses the connection.
void ChunkReader::CancelLosers(const Race& race) {
  for (const ServerId loser : race.running) {
    if (!peers_.Abandon(loser) || !race.large() || !race.progressed) continue;
    channels_.Disconnect(std::ranges::find(race.place.replicas, loser, &ReplicaPlace::server)->endpoint);
  }
}

}  // namespace picket
