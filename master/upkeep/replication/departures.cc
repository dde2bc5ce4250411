#include "master/upkeep/replication/departures.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"
#include "master/metadata/store/keys.h"
#include "master/upkeep/replication/departure_plan.h"
#include "master/upkeep/replication/repair_room.h"

namespace picket {
namespace {

bool IsOpenOn(const record::Chunk& chunk, ServerId server) {
  return !chunk.sealed() && std::ranges::count(chunk.members(), server.value, &record::Member::server) > 0;
}

}  // namespace

Departures::Departures(Env& env, MetaStore& store, const RepairView& view, const LocationMap& locations,
                       const ServerTable& servers, const SessionTable& sessions, ServerDuties& duties, OpenMover& mover,
                       Options options)
    : env_(env),
      store_(store),
      view_(view),
      locations_(locations),
      servers_(servers),
      sessions_(sessions),
      duties_(duties),
      mover_(mover),
      options_(options),
      wake_(env) {
  store_.AddHook(BatchHook::kObserver, [this](const Batch* batch) { Observe(*batch); });
  store_.OnFailure([this] { unwritten_ = ServerId(); });  // a seal that the walk has seen may have been dropped
}

const Departures::Progress* Departures::ProgressOf(ServerId server) const {
  const auto it = progress_.find(server);
  const bool current = it != progress_.end() && it->second.duty_since == duties_.Of(server).since_ns();
  return current ? &it->second : nullptr;
}

uint64_t Departures::SessionOf(ServerId server) const {
  const Server* known = servers_.Find(server);
  return known == nullptr ? 0 : known->session;
}

void Departures::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = kTaskName,
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kServerRecords,
              .interval = options_.tick,
              .signal = &wake_,
              .retry = 10s,  // each attempt walks all chunks of the servers that leave
              .step = std::bind_front(&Departures::Step, this)});
}

StepResult Departures::Step(const TaskContext& task) {
  if (duties_.all().empty()) co_return NextStep::Idle();
  const Mono begun = env_.Now();
  looked_at_ = 0;
  changed_ = false;
  PICKET_CO_TRY(co_await Tick(task));
  co_return NextStep::Idle(std::max(options_.tick, PauseAfter(env_.Now() - begun)));
}

Nanos Departures::PauseAfter(Nanos walk) const {
  // A duty without progress was set during the walk, which has missed its wake-up.
  const bool all_counted = std::ranges::all_of(duties_.all(), [this](const auto& entry) {
    return DutyOf(entry.second) == Duty::kLetGo || ProgressOf(entry.first) != nullptr;
  });
  Nanos pause = walk * kPauses;
  if (all_counted && !changed_) {
    pause = std::max(pause, std::min(kLongestRest, kRestPerChunk * static_cast<int64_t>(looked_at_)));
  }
  for (const auto& [id, duty] : duties_.all()) {
    if (DutyOf(duty) == Duty::kMaintenance) pause = std::min(pause, Nanos(duty.until_ns() - env_.WallNanos()));
  }
  return pause;
}

Task<Status> Departures::Tick(const TaskContext& task) {
  PICKET_CO_TRY(co_await EndMaintenance(task));
  std::erase_if(progress_, [&](const auto& entry) { return !duties_.all().contains(entry.first); });
  std::vector<ServerId> servers;
  for (const auto& [id, duty] : duties_.all()) {
    if (DutyOf(duty) != Duty::kLetGo) servers.push_back(id);
  }
  for (ServerId id : servers) {
    auto counted = co_await Count(id);
    if (!counted) co_return Fail(counted.error());
    const proto::ServerDuty duty = duties_.Of(id);
    if (duty.since_ns() != counted->duty_since) continue;  // decided anew meanwhile
    const Progress* before = ProgressOf(id);
    changed_ = changed_ || before == nullptr || before->chunks != counted->chunks;
    if (counted->chunks > 0 && counted->without_room == counted->held.size()) {
      const bool as_before = before != nullptr && before->chunks == counted->chunks;
      counted->no_room_since = as_before ? before->no_room_since.value_or(env_.Now()) : env_.Now();
    }
    progress_[id] = *counted;
    if (DutyOf(duty) == Duty::kLeaving && counted->chunks == 0)
      PICKET_CO_TRY(co_await LetGo(task, id, std::move(*counted)));
  }
  co_return Status();
}

Task<Status> Departures::EndMaintenance(const TaskContext& task) {
  Batch batch;
  const auto duties = duties_.all();
  for (const auto& [id, duty] : duties) {
    if (!duties_.IsOver(duty)) continue;
    env_.Reached("maintenance_over");
    PICKET_LOG(env_, kWarning, "the maintenance of chunkserver {} has lasted its time: it is in service again",
               ToString(id));
    PICKET_CO_TRY(duties_.Set(&batch, id, proto::ServerDuty::IN_SERVICE));
  }
  if (batch.empty()) co_return Status();
  auto committed = co_await task.duty().Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  co_return Status();
}

void Departures::Look(ServerId server, ChunkId chunk, const std::optional<record::Chunk>& found,
                      const RepairServers& servers, Progress* progress) const {
  const record::Chunk record = found.value_or(record::Chunk());
  const auto replicas = view_.chunks().Replicas(chunk, found ? &record : nullptr);
  const RepairCase facts{record, replicas, servers, options_.rules};
  std::string reason = NeededFor(facts, server);
  if (reason.empty()) return;
  ++progress->chunks;
  progress->bytes += record.has_coding() ? record.length() / CodeOf(record).data : record.length();
  if (!record.sealed() && record.inode() != 0) ++progress->open;
  if (record.has_coding()) {
    progress->most_fragments = std::max(progress->most_fragments, CodeOf(record).fragments());
  } else if (record.sealed() && record.inode() != 0) {
    progress->highest_goal = std::max(progress->highest_goal, record.replication());
  }
  if (progress->held.size() >= kMaxHeld) return;
  RepairPlan plan = PlanRepair(facts);
  if (plan.step == RepairPlan::Step::kBlocked) reason = std::move(plan.reason);
  if (plan.step == RepairPlan::Step::kBlocked && LacksRoom(facts, plan.priority)) ++progress->without_room;
  progress->held.push_back(Held{chunk, std::move(reason)});
}

Task<Result<Departures::Progress>> Departures::Count(ServerId server) {
  Progress progress;
  progress.duty_since = duties_.Of(server).since_ns();
  progress.session = SessionOf(server);
  // Whatever it has not reported it may have: then every record is looked at.
  const Server* known = servers_.Find(server);
  const bool all = known == nullptr || !known->reported || servers_.LivenessOf(*known) != Liveness::kLive;
  ChunkId after;
  for (bool more = true; more;) {
    if (all) {
      co_await view_.table().PreloadScan(after, kStep);
    } else {
      co_await view_.table().Preload(locations_.NextOf(server, after, kStep));
    }
    std::vector<std::pair<ChunkId, std::optional<record::Chunk>>> rows;
    if (all) {
      auto scanned = view_.Records(after, kStep);
      if (!scanned) co_return Fail(scanned.error());
      for (ChunkRow& row : *scanned) rows.emplace_back(row.id, std::move(row.record));
    } else {
      for (ChunkId chunk : locations_.NextOf(server, after, kStep)) {
        auto record = view_.Record(chunk);
        if (!record) co_return Fail(record.error());
        rows.emplace_back(chunk, std::move(*record));
      }
    }
    const RepairServers servers = view_.Servers();
    if (!servers.contains(server)) co_return progress;  // taken in again
    for (const auto& [chunk, record] : rows) {
      if (!record || !IsFragment(*record)) {
        Look(server, chunk, record, servers, &progress);
        continue;
      }
      if (all) continue;  // the walk comes to its chunk
      const ChunkId owner(record->fragment_of());
      auto coded = view_.Record(owner);
      if (!coded) co_return Fail(coded.error());
      Look(server, owner, *coded, servers, &progress);
    }
    looked_at_ += rows.size();
    more = rows.size() == kStep;
    if (more) after = rows.back().first;
    co_await env_.Sleep(Nanos(0));
  }
  co_await VisitOpenChunks([this](ChunkId chunk) {
    mover_.Move(chunk);
    return true;
  });
  co_return progress;
}

Task<> Departures::VisitOpenChunks(std::function<bool(ChunkId)> visit) {
  for (InodeId last;;) {
    const auto open = sessions_.List(last, kStep);
    StepPacer pacer(env_, kStep);
    for (const SessionTable::Session& session : open) {
      last = session.inode;
      for (const ChunkId chunk : session.open_chunks) {
        co_await pacer.Pace();
        ++looked_at_;
        if (!visit(chunk)) co_return;
      }
    }
    if (open.size() < kStep) co_return;
    co_await env_.Sleep(Nanos(0));
  }
}

void Departures::Observe(const Batch& batch) {
  if (!unwritten_) return;
  for (const Batch::Row& row : batch.rows()) {
    if (!row.key.starts_with(keys::kChunks) || !row.value) continue;
    record::Chunk chunk;
    if (chunk.ParseFromString(*row.value) && !IsOpenOn(chunk, unwritten_)) continue;
    unwritten_ = ServerId();
    return;
  }
}

Task<Result<bool>> Departures::IsWrittenTo(ServerId server) {
  Status read;
  unwritten_ = server;
  co_await VisitOpenChunks([this, &read](ChunkId chunk) {
    const auto record = view_.Record(chunk);
    if (!record) read = Fail(record.error());
    if (record && *record && IsOpenOn(**record, unwritten_)) unwritten_ = ServerId();
    return read && unwritten_;
  });
  const bool written = !std::exchange(unwritten_, ServerId());
  PICKET_CO_TRY(std::move(read));
  co_return written;
}

Task<Status> Departures::LetGo(const TaskContext& task, ServerId server, Progress progress) {
  const auto is_current = [&] {
    return SessionOf(server) == progress.session && duties_.Of(server).since_ns() == progress.duty_since &&
           DutyOf(duties_.Of(server)) == Duty::kLeaving && task.MayGoOn();
  };
  if (!is_current()) co_return Status();
  auto written = co_await IsWrittenTo(server);
  // From here to Commit's Stage without a wait.
  if (!written) co_return Fail(written.error());
  if (!is_current() || (*written && !PICKET_MUTANT(let_go_open))) co_return Status();
  Batch batch;
  PICKET_CO_TRY(duties_.Set(&batch, server, proto::ServerDuty::DECOMMISSIONED));
  auto committed = co_await task.duty().Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  env_.Reached("server_let_go");
  PICKET_LOG(env_, kInfo, "chunkserver {} is decommissioned: nothing needs it, it may be stopped", ToString(server));
  co_return Status();
}

}  // namespace picket
