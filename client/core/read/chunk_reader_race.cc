// ChunkReader: which replica is asked for a piece, when another one is asked too, and what becomes of the loser.
#include <algorithm>
#include <array>

#include "client/core/read/chunk_reader.h"
#include "common/base/mutation.h"
#include "common/env/compute.h"
#include "common/rpc/liveness.h"

namespace picket {
namespace {

// By then the liveness monitor has failed a read from a server that is stopped or unreachable.
constexpr Nanos kProvenAliveAfter = LivenessMonitor::kProbeAfter + LivenessMonitor::kMinProbeTimeout + 500ms;
constexpr int kBusyFactor = 8;
// A second request for a piece of a coded chunk costs k pieces, so the liveness probe gets its time first.
constexpr Nanos kCodedSilence = LivenessMonitor::kProbeAfter + LivenessMonitor::kMinProbeTimeout;
constexpr Nanos kRescueAfter = 500ms;

// The error is about the server, not about what was asked.
bool IsServerFailure(const Error& error) {
  if (IsAboutOtherFragments(error)) return false;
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
  const std::vector<ServerId> slow = pace_.Slow(all, race.size, now, race.cost());
  std::vector<std::pair<std::array<bool, 4>, size_t>> ranks;
  ranks.reserve(all.size());
  for (size_t i = 0; i < all.size(); ++i) {
    const bool failed = health_.Avoided(all[i].server, now) && !PICKET_MUTANT(client_coded_avoids);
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
  auto order = health_.Order(race.place.replicas, preferred, spread, now);
  const auto avoided = std::ranges::find_if(
      order, [&](const ReplicaPlace& replica) { return replica.last_choice || health_.Avoided(replica.server, now); });
  const auto to_front = [&](auto replica) { std::rotate(order.begin(), replica, replica + 1); };
  if (race.place.sealed && !local_host_.empty()) {
    const auto local = std::find_if(order.begin(), avoided,
                                    [&](const ReplicaPlace& replica) { return replica.endpoint.host == local_host_; });
    if (local != avoided) to_front(local);
  }
  for (const ServerId slow : pace_.Slow(race.place.replicas, race.size, now)) {
    const auto at = std::ranges::find(order.begin(), avoided, slow, &ReplicaPlace::server);
    if (at != avoided && !PICKET_MUTANT(client_read_slow_last)) std::rotate(at, at + 1, avoided);
  }
  if (race.place.sealed && race.large() && avoided != order.begin() && !PICKET_MUTANT(client_read_spread)) {
    const auto expected = [&](const ReplicaPlace& replica) { return load_.Expected(replica.server, now); };
    const auto soonest = std::ranges::min_element(order.begin(), avoided, {}, expected);
    if (expected(*soonest) + ReadLoad::kWorthChanging <= expected(order.front())) to_front(soonest);
  }
  // Only the primary knows the current length of an open chunk, so it is asked for that even after a failure.
  const auto primary = std::ranges::find(order, preferred, &ReplicaPlace::server);
  if (race.size == 0 && primary != order.end()) to_front(primary);
  return order;
}

Nanos ChunkReader::HedgeAfter(const Race& race) const {
  const Nanos late = pace_.HedgeAfter(race.place.replicas, race.size, env_.Now()).value_or(kReadTimeout) * race.cost();
  // A second request cannot overtake this client's other reads on the client's own link.
  return race.large() ? std::max(late, 2 * load_.Backlog()) : late;
}

// This needs no budget: it moves load only to a server that has room, and new reads avoid the slow one.
bool ChunkReader::ShouldRescue(const Race& race, ServerId waited_for, ServerId other, Nanos waited) const {
  if (waited < kRescueAfter || race.running.size() > 1 || PICKET_MUTANT(client_read_rescue)) return false;
  const Mono now = env_.Now();
  auto elsewhere = load_.Measured(other, race.large(), now);
  if (elsewhere) *elsewhere *= race.cost();
  if (!elsewhere || *elsewhere >= kRescueAfter || *elsewhere * ReadPace::kMuchSlower > waited) return false;
  return load_.Measured(waited_for, race.large(), now).value_or(waited) > *elsewhere * ReadPace::kMuchSlower;
}

Task<> ChunkReader::RunRace(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race, Mono end) {
  Env& env = self->env_;
  const std::vector<ReplicaPlace> order = self->Order(*race);
  self->pace_.Read();
  // A server that decodes takes long, and replaces slow inputs by itself.
  const bool timed = race->size > 0 && !order.empty() && race->Direct(order.front());
  bool may_hedge = timed && !PICKET_MUTANT(client_read_hedge);
  size_t asked = 0;
  size_t refused = 0;
  bool ask_next = false;
  Mono decide_at;                 // until then, only a rescue or a withdrawal is considered
  std::vector<Mono> asked_times;  // by position in `order`
  for (Mono now = env.Now(); !race->won; now = env.Now()) {
    Mono wake = race->Extended(end);
    if (now >= wake) {
      const auto oldest = std::ranges::find_first_of(order, race->running, {}, &ReplicaPlace::server);
      const bool alive = oldest != order.end() && asked_times[oldest - order.begin()] + kProvenAliveAfter <= now;
      if (!alive || PICKET_MUTANT(client_read_waits_for_busy)) co_return;
      race->alive = now;
      wake = now + kHedgeAfter;
    }
    if (asked < order.size() && (ask_next || race->running.empty() || race->refusals.size() > refused)) {
      race->running.push_back(order[asked].server);
      self->load_.Began(order[asked].server, race->large(), now);
      env.Spawn(Ask(self, race, order[asked++]));
      asked_times.push_back(now);
      refused = race->refusals.size();
      ask_next = false;
      decide_at = now;
    }
    if (race->running.empty()) co_return;
    if (asked == 2) self->WithdrawNeedless(race.get(), order[1], now - asked_times[1]);
    if (asked < order.size()) {
      const ServerId newest = race->withdrawn ? race->running.back() : order[asked - 1].server;
      const Mono asked_at = asked_times.back();
      // Where every replica is slow, silence is normal, and asking all of them would multiply the load.
      const Nanos usual = std::max(self->pace_.Quickest(order, race->size, now).value_or(0s), self->load_.Backlog());
      // Two servers that are silent and have not failed are most likely busy, and so is the third.
      const Nanos least = race->place.code ? kCodedSilence : kHedgeAfter;
      const Nanos silence = std::max(2 * usual, least) * (race->running.size() > 1 ? kBusyFactor : 1);
      const Mono silent_at = std::max(asked_at, race->progressed.value_or(asked_at)) + silence;
      const bool direct = race->Direct(order[asked - 1]);
      const Mono hedge_at = may_hedge && direct ? asked_at + self->HedgeAfter(*race) : wake;
      if (now >= std::max(silent_at, decide_at)) {
        self->health_.Disappointed(newest, now);
        if (asked == 1) race->was_silent = newest;
        ask_next = true;
        continue;
      }
      if (timed && direct && self->ShouldRescue(*race, newest, order[asked].server, now - asked_at)) {
        self->pace_.Took(newest, race->size, 2 * (now - asked_at), now);
        ask_next = true;
        continue;
      }
      if (now >= std::max(hedge_at, decide_at)) {
        may_hedge = false;
        // Its latency is at least this, and later reads should know that before it answers.
        self->pace_.Took(newest, race->size, 2 * (now - asked_at), now);
        ask_next = self->pace_.TakeHedge();
        if (ask_next) env.Reached("read_hedged");
        continue;
      }
      if (now >= decide_at) decide_at = std::min({wake, silent_at, hedge_at});
      wake = std::min(wake, decide_at);
    }
    co_await race->news.WaitFor(std::min(wake - now, kRescueAfter));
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
    if (other.server != replica.server && (race.Direct(other) || health_.Avoided(other.server, env_.Now()))) {
      request.add_failed_servers(other.server.value);
    }
  }
  return request;
}

Task<> ChunkReader::Ask(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race, ReplicaPlace replica) {
  const proto::ReadRequest request = self->RequestFor(*race, replica);
  const Mono asked_at = self->env_.Now();
  auto channel = self->channels_.Get(replica.endpoint, race->lane);
  auto reply = co_await channel->Call(proto::READ, request.SerializeAsString(), Payload(), kBusyServerTimeout,
                                      {race, replica.server.value});
  std::vector<uint32_t> crcs;
  if (reply && self->env_.WorthAThread(reply->payload.size())) {
    crcs = co_await ComputePieceCrcs(&self->env_, 0, reply->payload.buffer());
  }
  std::erase(race->running, replica.server);
  const bool answered = reply.has_value();
  const bool lost_race = race->won.has_value();
  auto bytes = self->Judge(*race, replica.server, std::move(reply), std::move(crcs));
  const Mono now = self->env_.Now();
  self->load_.Ended(replica.server, race->large(), {.served = answered, .abandoned = lost_race}, now);
  if (bytes) {
    if (race->Direct(replica)) self->pace_.Took(replica.server, race->size, now - asked_at, now);
    if (now - std::max(asked_at, race->progressed.value_or(asked_at)) < kHedgeAfter) {
      self->health_.Served(replica.server);
    }
    if (!lost_race) {
      race->won = std::move(*bytes);
      race->degraded = !race->Direct(replica);
      self->CancelLosers(*race);
    }
  } else if (replica.server != race->withdrawn) {
    Error error = std::move(bytes).error();
    const bool cancelled = lost_race && error.code == Code::kConnectionLost;
    if (IsServerFailure(error) && !cancelled) self->health_.Disappointed(replica.server, now);
    if (answered && error.code == Code::kCorrupt) self->env_.Spawn(Complain(self, race, replica));
    race->refusals.push_back({replica, std::move(error)});
  }
  race->news.NotifyAll();
}

// The first server was only busy, and the second is no quicker. Both would send the whole piece over full links.
void ChunkReader::WithdrawNeedless(Race* race, const ReplicaPlace& second, Nanos waited) {
  const bool first_sends = race->resumed && env_.Now() - *race->resumed < kHedgeAfter;
  if (!first_sends || !race->large() || race->withdrawn || race->running.size() != 2 || waited < 2 * kHedgeAfter)
    return;
  if (load_.Outstanding(second.server) > 1) return;
  race->withdrawn = second.server;
  health_.Served(race->was_silent);
  channels_.Disconnect(second.endpoint);
}

// A response that is already in the server's socket can be stopped only by closing the connection. That is worth a
// new handshake if the transfer is slow and no other read uses the connection.
void ChunkReader::CancelLosers(const Race& race) {
  for (const ServerId loser : race.running) {
    if (!load_.Abandon(loser) || !race.large() || !race.progressed) continue;
    channels_.Disconnect(std::ranges::find(race.place.replicas, loser, &ReplicaPlace::server)->endpoint);
  }
}

}  // namespace picket
