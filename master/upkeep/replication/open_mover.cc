#include "master/upkeep/replication/open_mover.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"

namespace picket {

std::optional<Granter::Ask> OpenMover::Plan(ChunkId chunk) const {
  auto found = chunks_.Get(chunk);
  if (!found || !*found) return std::nullopt;
  const record::Chunk& record = **found;
  if (record.sealed() || record.integrity() || record.minted() != record.current()) return std::nullopt;
  const auto session = sessions_.Find(InodeId(record.inode()));
  if (!session || session->recovering || !session->HasOpen(chunk)) return std::nullopt;
  size_t in_service = 0;
  std::string leaving;
  for (const record::Member& member : record.members()) {
    const ServerId id(member.server());
    if (servers_.DutyOf(id) != Duty::kInService) {
      leaving += (leaving.empty() ? "" : ", ") + ToString(id);
    } else if (servers_.IsUp(id, Incarnation(member.incarnation()))) {
      ++in_service;
    }
  }
  if (leaving.empty() && !(under_replicated_.contains(chunk) && CanGainReplica(record))) return std::nullopt;
  Granter::Ask ask;
  ask.writer = ChunkWriter{chunk, session->inode, session->generation, session->holder()};
  ask.reason = leaving.empty() ? "it is under-replicated" : "it is to go on without " + leaving;
  ask.deadline = env_.Now() + kTime;
  // While nobody in service has the bytes, one that leaves must stay for them, beside those that replace it.
  ask.wanted = record.replication() + (in_service == 0 ? 1 : 0);
  return ask;
}

bool OpenMover::CanGainReplica(const record::Chunk& record) const {
  std::vector<ServerId> live;
  for (const record::Member& member : record.members()) {
    const ServerId id(member.server());
    const Liveness liveness = servers_.LivenessOf(id);
    if (liveness == Liveness::kDead && servers_.AbsentAreDead()) continue;
    if (liveness != Liveness::kLive || !servers_.IsUp(id, Incarnation(member.incarnation()))) return false;
    live.push_back(id);
  }
  return !live.empty() && live.size() < record.replication() && servers_.AnyFit(record.chunk_size(), live);
}

void OpenMover::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the repair of open chunks",
              .effect = TaskEffect::kChangesMetadata,
              .interval = kScanPeriod,
              .long_steps = true,
              .step = std::bind_front(&OpenMover::Replenish, this)});
}

StepResult OpenMover::Replenish(const TaskContext& task) {
  constexpr size_t kSessionsPerStep = 256;
  if (PICKET_MUTANT(open_chunk_replenished)) co_return NextStep::Done();
  std::set<ChunkId> found;
  for (auto page = sessions_.List(InodeId(), kSessionsPerStep); !page.empty();
       page = sessions_.List(page.back().inode, kSessionsPerStep)) {
    StepPacer pacer(env_);
    for (const SessionTable::Session& session : page) {
      for (const ChunkId chunk : session.open_chunks) {
        co_await pacer.Pace();  // a file may have many
        const auto record = chunks_.Get(chunk);
        if (!record || !*record || !CanGainReplica(**record)) continue;
        found.insert(chunk);
        while (in_flight_.size() >= kMaxInFlight) co_await env_.Sleep(100ms);
        PICKET_CO_TRY(task.MayGoOn());
        Move(chunk);
      }
    }
    co_await env_.Sleep(Nanos(0));
  }
  under_replicated_ = std::move(found);
  co_return NextStep::Idle();
}

void OpenMover::Move(ChunkId chunk) {
  if (in_flight_.size() >= kMaxInFlight || in_flight_.contains(chunk)) return;
  if (const auto failed = not_before_.find(chunk); failed != not_before_.end() && env_.Now() < failed->second) return;
  if (!Plan(chunk)) return;
  in_flight_.insert(chunk);
  env_.Spawn(Run(this, chunk));
}

ServerId OpenMover::NextJoiner(ChunkId chunk, std::vector<ServerId> staying, std::vector<ServerId> failed) const {
  const auto record = chunks_.Get(chunk);
  if (!record || !*record || (*record)->sealed()) return {};
  PlacementRequest place{.count = 1, .chunk_bytes = (*record)->chunk_size(), .tie = chunk.value};
  place.exclude = std::move(failed);
  std::ranges::copy(staying, std::back_inserter(place.exclude));
  for (const record::Member& member : (*record)->members()) {
    const ServerId id = place.exclude.emplace_back(member.server());
    if (servers_.LivenessOf(id) != Liveness::kDead && servers_.DutyOf(id) == Duty::kInService) staying.push_back(id);
  }
  if (staying.size() >= (*record)->replication()) return {};
  for (const ServerId id : staying) {
    if (const Server* server = servers_.Find(id)) {
      place.racks.push_back(server->rack);
      place.hosts.push_back(server->endpoint.host);
    }
  }
  const std::vector<ServerId> chosen = Place(place, servers_.Candidates());
  return chosen.empty() ? ServerId() : chosen.front();
}

Task<std::vector<ServerId>> OpenMover::PrepareJoiners(ChunkId chunk) {
  // Enough to outlast a dead source until it is suspect, or the new versions of a writer that is often idle.
  constexpr int kMaxAttempts = 32;
  std::vector<ServerId> prepared;
  std::vector<ServerId> failed;
  ServerId joiner = NextJoiner(chunk, prepared, failed);
  for (int i = 0; joiner && i < kMaxAttempts && !PICKET_MUTANT(joiner_prefetches); ++i) {
    const Status fetched = co_await Prefetch(chunk, joiner);
    if (!fetched && fetched.error().server == 0) break;
    if (!fetched && fetched.error().server != joiner.value) {
      co_await env_.Sleep(1s);
      continue;
    }
    (fetched ? prepared : failed).push_back(joiner);
    joiner = NextJoiner(chunk, prepared, failed);
  }
  co_return prepared;
}

Task<Status> OpenMover::Prefetch(ChunkId chunk, ServerId joiner) {
  constexpr Nanos kTimeout = 15s;  // without progress
  const auto record = chunks_.Get(chunk);
  const Server* target = servers_.Find(joiner);
  if (!record || !*record || (*record)->sealed() || target == nullptr) co_return Fail(Code::kSuperseded, "no longer needed");
  proto::PrefetchReplicaRequest request;
  request.set_chunk(chunk.value);
  request.set_version((*record)->current());
  // The last member forwards nothing, so its uplink is free.
  for (const record::Member& member : (*record)->members()) {
    const ServerId id(member.server());
    if (servers_.LivenessOf(id) == Liveness::kLive) *request.mutable_source() = servers_.HopOf(*servers_.Find(id));
  }
  if (!request.has_source()) co_return Fail(Code::kUnavailable, "no member is live");
  PICKET_CO_TRY(co_await orders_.Send<proto::PrefetchReplicaResponse>(proto::PREFETCH_REPLICA, joiner, target->incarnation,
                                                                      orders_.NewAttempt(), std::move(request), kTimeout));
  co_return Status();
}

Task<> OpenMover::Run(OpenMover* self, ChunkId chunk) {
  std::vector<ServerId> prepared = co_await self->PrepareJoiners(chunk);
  auto ask = self->Plan(chunk);
  Status moved;
  FifoLock::Ticket turn;
  const auto session = ask ? self->sessions_.Find(ask->writer.inode) : std::nullopt;
  if (session && session->shared()) {
    auto mine = co_await self->standing_.Turn(session->inode, ask->deadline);
    if (mine) {
      turn = std::move(*mine);
      ask = self->Plan(chunk);  // whoever was before may have had it moved
    } else {
      ask.reset();
    }
  }
  if (ask) {
    self->env_.Reached("open_chunk_moved");
    ask->prepared = std::move(prepared);
    auto granted = co_await self->granter_.Grant(std::move(*ask));
    if (!granted) moved = Fail(granted.error());
  }
  self->in_flight_.erase(chunk);
  if (moved) co_return;
  PICKET_LOG(self->env_, kInfo, "chunk {} has not got its new replica set yet: {}", ToString(chunk),
             moved.error().ToString());
  std::erase_if(self->not_before_, [now = self->env_.Now()](const auto& entry) { return entry.second <= now; });
  if (self->not_before_.size() < kMaxRemembered) self->not_before_[chunk] = self->env_.Now() + kRetryAfter;
}

}  // namespace picket
