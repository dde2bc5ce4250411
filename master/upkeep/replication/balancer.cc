#include "master/upkeep/replication/balancer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/obs/log.h"
#include "master/metadata/namespace/access/access.h"

namespace picket {

Balancer::Balancer(Env& env, MetaStore& store, const Serving& serving, const RepairView& view,
                   const LocationMap& locations, const ServerTable& servers, const Repairer& repairer,
                   CloneOrders& clones, Options options)
    : env_(env),
      store_(store),
      serving_(serving),
      view_(view),
      locations_(locations),
      servers_(servers),
      repairer_(repairer),
      clones_(clones),
      options_(std::move(options)),
      wanted_until_(env.Now()) {}

void Balancer::Register(RpcServer* server) {
  server->Handle<proto::BALANCE>([this](auto request, Mono) { return Serve(std::move(request)); });
}

std::string Balancer::Obstacle() const {
  const std::string repair = repairer_.State();
  if (repair != "running") return repair;
  size_t waiting = 0;
  for (size_t i = 0; i < kRepairPriorities; ++i) waiting += repairer_.queue().waiting(static_cast<RepairPriority>(i));
  return waiting > 0 ? fmt::format("{} under-replicated chunks have priority", waiting) : "";
}

// ---- moves under way -------------------------------------------------------------------------------

void Balancer::FollowMoves() {
  if (moves_.empty()) return;
  const auto has = [&](ChunkId chunk, const record::Chunk& record, ServerId server) {
    const auto replicas = view_.chunks().Replicas(chunk, &record);
    const auto at = std::ranges::find(replicas, server, &JudgedReplica::server);
    return at != replicas.end() && IsGood(at->worth);
  };
  const auto heard_since = [&](ServerId id, Mono when) {
    const Server* server = servers_.Find(id);
    return server == nullptr || server->heard > when;
  };
  const RepairServers servers = view_.Servers();
  std::vector<ChunkId> over;
  auto next = moves_.lower_bound(follow_from_);
  for (size_t followed = 0; next != moves_.end() && followed < kFollowedPerTick; ++followed) {
    auto& [chunk, move] = *next++;
    if (clones_.Find(move.owner) != nullptr) continue;
    auto found = view_.Record(chunk);
    if (!found) continue;
    const record::Chunk record = *found ? **found : record::Chunk();
    if (!has(chunk, record, move.target)) {
      over.push_back(chunk);  // it failed, or the chunk has changed since
      continue;
    }
    if (!move.copied) move.copied = env_.Now();
    const bool at_source = has(chunk, record, move.source);
    if (!at_source && !move.removed) {
      move.removed = env_.Now();
      ++moved_;
      moved_bytes_ += move.length;
    }
    // The goal is met, and it was another one that went: nothing more comes of it.
    const auto replicas = view_.chunks().Replicas(chunk, &record);
    const Elsewhere elsewhere = CountElsewhere(RepairCase{record, replicas, servers, options_.rules}, move.source);
    const bool other_went = at_source && elsewhere.in_service < record.replication();
    // Only then do the servers' own figures show it.
    if (other_went || (move.removed && heard_since(move.source, *move.removed))) over.push_back(chunk);
  }
  follow_from_ = next == moves_.end() ? ChunkId() : next->first;
  for (ChunkId chunk : over) moves_.erase(chunk);
}

std::map<ServerId, int64_t> Balancer::OnTheWay() const {
  std::map<ServerId, int64_t> out;
  for (const auto& [chunk, move] : moves_) {
    const auto length = static_cast<int64_t>(move.length);
    out[move.source] -= length;
    const Server* target = servers_.Find(move.target);
    if (!move.copied || (target != nullptr && target->heard <= *move.copied)) out[move.target] += length;
  }
  return out;
}

size_t Balancer::CopiesUnderWay() const {
  return static_cast<size_t>(std::ranges::count_if(clones_.under_way(), [](const auto& clone) {
    return clone.second.facts.priority == RepairPriority::kBalance;
  }));
}

// ---- new ones --------------------------------------------------------------------------------------

Balancer::Look Balancer::LookNow() const {
  Look look;
  look.servers = view_.Servers();
  clones_.CountInto(&look.servers);
  look.on_the_way = OnTheWay();
  look.weights = WeighServers(look.servers, look.on_the_way, threshold_);
  look.copies = CopiesUnderWay();
  return look;
}

void Balancer::AddTo(Look* look, const CloneFacts& copy) const {
  CloneOrders::CountInto(&look->servers, copy);
  RepairServer& target = look->servers.at(copy.target);
  target.incoming_bytes += copy.length;
  ++target.recent_creations;
  look->on_the_way[copy.source] -= static_cast<int64_t>(copy.length);
  look->on_the_way[copy.target] += static_cast<int64_t>(copy.length);
  look->weights = WeighServers(look->servers, look->on_the_way, threshold_);
  ++look->copies;
}

Result<bool> Balancer::BeginMove(ChunkId id, ServerId source, const Look& look) {
  if (moves_.contains(id) || !locations_.Find(id, source)) return false;
  auto found = view_.chunks().OwnerOf(id);
  if (!found) return Fail(found.error());
  if (!*found || clones_.Find((*found)->id) != nullptr) return false;
  const auto& [chunk, record] = **found;
  const auto replicas = view_.chunks().Replicas(chunk, &record);
  RepairPlan plan;
  if (id != chunk) plan.fragment = id;
  const auto target =
      PlanMove(RepairCase{record, replicas, look.servers, options_.rules}, source, look.weights, plan.fragment);
  if (!target) return false;
  if (plan.fragment) plan.index = std::ranges::find(replicas, id, &JudgedReplica::fragment)->index;
  plan.step = RepairPlan::Step::kClone;
  plan.priority = RepairPriority::kBalance;
  plan.source = source;
  plan.target = *target;
  plan.bytes_per_second = bytes_per_second_;
  if (!clones_.Start(view_.chunks(), chunk, record, plan)) return false;
  env_.Reached("balance_moves");
  moves_[id] = Move{source, *target, clones_.Find(chunk)->facts.length, std::nullopt, std::nullopt, chunk};
  return true;
}

bool Balancer::MayBegin(const Look& look) const {
  return Wanted() && !clones_.full() && moves_.size() < kMaxMoves && look.copies < options_.max_copies;
}

Task<Result<bool>> Balancer::BeginMoves() {
  Look look = LookNow();
  const std::vector<ServerWeight> sources = look.weights.servers;
  if (look.weights.balanced()) co_return true;
  bool more = false;  // something was begun, or not every chunk was looked at
  const size_t step = std::min(kStep, view_.PlansPerStep());
  size_t left = step;
  for (const ServerWeight& from : sources) {
    if (from.excess_bytes <= 0) break;
    ChunkId after = looked_at_[from.server];
    more = more || after;
    for (bool last = false; !last;) {
      if (view_.table().store().ReadsAreSlow()) {
        co_await view_.table().Preload(locations_.NextOf(from.server, after, left));
        if (!Obstacle().empty()) co_return true;
        look = LookNow();
      }
      const std::vector<ChunkId> chunks = locations_.NextOf(from.server, after, left);
      for (ChunkId chunk : chunks) {
        if (!MayBegin(look)) co_return true;
        auto begun = BeginMove(chunk, from.server, look);
        if (!begun) co_return Fail(begun.error());
        looked_at_[from.server] = after = chunk;
        if (!*begun) continue;
        more = true;
        AddTo(&look, clones_.Find(moves_.at(chunk).owner)->facts);
      }
      left -= chunks.size();
      last = left > 0;
      if (last) break;
      left = step;
      co_await env_.Sleep(Nanos(0));
      if (!Obstacle().empty()) co_return true;
      look = LookNow();
    }
    looked_at_[from.server] = ChunkId();
  }
  co_return more;
}

void Balancer::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "balancing",
              .effect = TaskEffect::kCopiesReplicas,
              .interval = options_.tick,
              .step = [this](const TaskContext&) { return Step(); }});
}

StepResult Balancer::Step() {
  FollowMoves();
  if (!Wanted() || !Obstacle().empty()) co_return NextStep::Idle();
  const auto begun = co_await BeginMoves();
  stuck_ = begun && !*begun;
  PICKET_CO_TRY(begun);
  co_return NextStep::Idle();
}

// ---- who asks --------------------------------------------------------------------------------------

Task<Result<proto::BalanceResponse>> Balancer::Serve(proto::BalanceRequest request) {
  PICKET_CO_TRY(CheckAccess(view_.names(), request));
  if (!(request.threshold() > 0 && request.threshold() <= 1) && request.action() != proto::BalanceRequest::STOP) {
    co_return Fail(Code::kInvalidArgument,
                   "the balance threshold is a fraction of a server's capacity, and must be above 0 and at most 1");
  }
  if (request.action() == proto::BalanceRequest::RUN) {
    PICKET_CO_TRY(serving_.Check());
    PICKET_CO_TRY(store_.CheckWritable());
    if (!Wanted()) {
      moved_ = moved_bytes_ = 0;
      PICKET_LOG(env_, kInfo, "balancing begins: servers within {:.1f} % of the average", request.threshold() * 100);
    }
    if (!Wanted() || threshold_ != request.threshold()) stuck_ = false;
    threshold_ = request.threshold();
    bytes_per_second_ = request.bytes_per_second();
    wanted_until_ = env_.Now() + kPatience;
  }
  if (request.action() == proto::BalanceRequest::STOP) wanted_until_ = env_.Now();
  const double threshold = request.action() == proto::BalanceRequest::STOP ? threshold_ : request.threshold();
  const BalanceWeights weights = WeighServers(view_.Servers(), OnTheWay(), threshold);
  proto::BalanceResponse response;
  for (const ServerWeight& weight : weights.servers) {
    const Server& server = *servers_.Find(weight.server);
    auto* out = response.add_servers();
    *out->mutable_hop() = server.Address();
    out->set_rack(server.rack);
    out->set_total_bytes(server.space.total_bytes());
    out->set_replica_bytes(server.space.replica_bytes());
    out->set_excess_bytes(weight.excess_bytes);
    out->set_within(weight.within);
  }
  const std::string obstacle = Obstacle();
  response.set_average(weights.average);
  response.set_balanced(weights.balanced());
  response.set_moving(moves_.size());
  response.set_moved(moved_);
  response.set_moved_bytes(moved_bytes_);
  const bool over = moves_.empty() && obstacle.empty();
  response.set_finished(over && (weights.balanced() || stuck_));
  // Whoever asks after that begins anew.
  if (response.finished() && request.action() == proto::BalanceRequest::RUN) wanted_until_ = env_.Now();
  response.set_state(!obstacle.empty()                   ? "waiting: " + obstacle
                     : weights.balanced() && over        ? "balanced"
                     : over && stuck_                    ? "no chunk can be moved that would make it better"
                     : Wanted()                          ? "moving"
                                                         : "not balanced");
  response.set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

}  // namespace picket
