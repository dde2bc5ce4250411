#include "master/operations/health/chunk_census.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/container_hash/hash.hpp>
#include <set>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {
namespace {

size_t LossesUntilUnreadable(const Redundancy& chunk) {
  const size_t fragments = chunk.Indexes(&Redundancy::readable);
  const bool decodable = chunk.coded() && fragments >= chunk.code.data;
  return std::max(chunk.readable, decodable ? fragments - chunk.code.data + 1 : 0);
}

void KeepMostEndangered(std::vector<ChunkCensus::Endangered>* files) {
  std::ranges::sort(*files, {}, [](const auto& file) { return std::pair(file.margin, file.chunk); });
  std::set<InodeId> seen;
  std::erase_if(*files, [&seen](const ChunkCensus::Endangered& file) {
    return seen.size() == ChunkCensus::kMaxEndangered || !seen.insert(file.inode).second;
  });
}

size_t CountDeadServers(const ServersNow& servers) {
  return static_cast<size_t>(
      std::ranges::count_if(servers.all, [](const auto& server) { return server.second.liveness == Liveness::kDead; }));
}

void CountMargin(const ChunkFinding& chunk, ChunkCensus::Counts* counts) {
  if (chunk.unreadable()) ++counts->unreadable;
  if (chunk.state == proto::Health::UNDER_GOAL) {
    counts->highest_unmet_goal = std::max(counts->highest_unmet_goal, chunk.goal());
  }
  for (size_t i = 0; i < counts->levels.size(); ++i) {
    ChunkCensus::Level& level = counts->levels[i];
    if (level.chunks == 0 || chunk.margin[i] < level.margin) {
      level.margin = chunk.margin[i];
      level.chunks = 0;
    }
    if (chunk.margin[i] == level.margin) ++level.chunks;
    if (chunk.misplaced(i)) ++level.misplaced;
  }
}

Status CountConversion(const ChunkRow& row, const ChunkFinding& finding, CodingView* coding,
                       ChunkCensus::Counts* counts) {
  const auto left = [counts] { return counts->coding.chunks_to_encode() + counts->coding.chunks_to_decode(); };
  const uint64_t before = left();
  PICKET_TRY(coding->Count(row, finding, /*in_snapshot=*/false, &counts->coding));
  if (left() == before) return {};
  const auto plan = coding->PlanFor(row);
  if (!plan) return Fail(plan.error());
  if (plan->step != CodingPlan::Step::kWait) ++counts->due_conversions;
  return {};
}

}  // namespace

size_t ChunkCensus::Fingerprint() const {
  size_t hash = 0;
  boost::hash_combine(hash, changes_.count());
  boost::hash_combine(hash, health_.replica_changes());
  for (const auto& [id, server] : health_.Servers().all) {
    boost::hash_combine(hash, std::tuple(id.value, server.liveness, server.duty, server.is_there(), server.missed));
  }
  return hash;
}

size_t ChunkCensus::ServersFingerprint() const {
  size_t hash = 0;
  for (const auto& [id, server] : health_.Servers().all) {
    if (server.liveness != Liveness::kDead && server.duty != Duty::kLetGo)
      hash += boost::hash_value(std::pair(id.value, server.reported));
  }
  return hash;
}

Task<> ChunkCensus::CatchUp(Nanos patience) {
  const Mono asked = env_.Now();
  const Mono end = asked + 4 * patience;  // a walk may have to end first
  // On a busy machine, the time of a short walk says little.
  const bool cheap =
      last_ && (took_ < patience || last_->total + last_->garbage < kStep) && !PICKET_MUTANT(verdict_after_change);
  while (cheap && failure_.empty() && last_->begun < asked && AnythingHasChanged() && env_.Now() < end) {
    next_ = env_.Now();
    BeginIfRested();
    if (!running_) break;
    (void)co_await ended_.WaitFor(end - env_.Now());
  }
  (void)co_await AskFresh(patience);
}

void ChunkCensus::BeginIfRested() {
  if (running_ || env_.Now() < next_) return;
  const size_t fingerprint = Fingerprint();
  const bool unchanged = last_ && failure_.empty() && fingerprint == fingerprint_;
  if (unchanged && env_.Now() < last_->ended + kUnchangedRests * took_) {
    confirmed_ = env_.Now();
    return;
  }
  fingerprint_ = fingerprint;
  running_ = true;
  begun_ = env_.Now();
  env_.Spawn(Run(this));
}

void ChunkCensus::KeepRecent() {
  if (!last_ || env_.Now() - last_->ended >= IdlePause()) BeginIfRested();
}

std::string ChunkCensus::Problem() const {
  if (!failure_.empty()) return "the chunks cannot be counted: " + failure_;
  if (!last_) return "the chunks are still being counted, so the state of the data is not known yet";
  const Nanos age = env_.Now() - last_->ended;
  if (std::min(age, env_.Now() - confirmed_) < 10min + 3 * IdlePause()) return "";
  return fmt::format("the last count of the chunks is {} min old, and the next one has not ended", age / 1min);
}

Task<std::optional<ChunkCensus::Counts>> ChunkCensus::Ask(Nanos patience) {
  BeginIfRested();
  const Mono end = env_.Now() + patience;
  while (!last_ && running_ && env_.Now() < end) (void)co_await ended_.WaitFor(end - env_.Now());
  co_return last_;
}

Task<std::optional<ChunkCensus::Counts>> ChunkCensus::AskFresh(Nanos patience) {
  // A count from before a death overstates the margin, so it is replaced as soon as the walk has had its rest.
  if (last_ && last_->dead_servers != CountDeadServers(health_.Servers())) {
    next_ = std::min(next_, last_->ended + kRests * took_);
  }
  (void)co_await Ask(0ns);
  const Mono end = begun_ + patience;
  while (running_ && env_.Now() < end) (void)co_await ended_.WaitFor(end - env_.Now());
  co_return last_;
}

Task<Result<std::optional<ChunkCensus::Counts>>> ChunkCensus::AskCurrent(Nanos patience) {
  // A walk in the background rests for most of its time.
  const Nanos work = (running_ ? std::max(took_, env_.Now() - begun_) : took_) / (kRests + 1);
  if (work < patience) {
    auto counted = co_await CountNow(env_.Now() + patience);
    if (!counted || *counted) co_return counted;
  }
  co_return co_await Ask(last_ || running_ ? 0ns : patience);
}

Task<> ChunkCensus::Run(ChunkCensus* self) {
  auto walked = co_await self->Walk(std::nullopt);
  if (walked) self->last_ = std::move(*walked);
  self->failure_ = walked ? "" : walked.error().ToString();
  if (!walked) PICKET_LOG(self->env_, kWarning, "{}", self->Problem());
  self->took_ = self->env_.Now() - self->begun_;
  self->running_ = false;
  self->next_ = self->env_.Now() + std::max(kFresh, kRests * self->took_);
  self->ended_.NotifyAll();
}

Task<bool> ChunkCensus::Pause(Mono step_begun, std::optional<Mono> until) {
  if (until && env_.Now() >= *until) co_return false;
  const Nanos rest = until ? 0ns : kRests * (env_.Now() - step_begun);
  co_await env_.Sleep(rest);
  co_return true;
}

ChunkCensus::Counts ChunkCensus::NewCounts() const {
  Counts counts;
  counts.begun = env_.Now();
  counts.servers = ServersFingerprint();
  counts.fingerprint = Fingerprint();
  counts.dead_servers = CountDeadServers(health_.Servers());
  counts.ahead = health_.unadopted().count();
  return counts;
}

Task<Result<std::optional<ChunkCensus::Counts>>> ChunkCensus::Walk(std::optional<Mono> until) {
  for (;;) {
    const Mono begun = env_.Now();
    const auto surveyed = health_.unadopted().Advance();
    if (!surveyed) co_return Fail(surveyed.error());
    if (*surveyed) break;
    if (!co_await Pause(begun, until)) co_return std::optional<Counts>();
  }
  Counts counts = NewCounts();
  reports_.Update();
  size_t finished = reports_.finished();
  for (ChunkId after;;) {
    co_await chunks_.PreloadScan(after, kStep);
    const Mono begun = env_.Now();
    auto rows = chunks_.Scan(after, kStep);
    if (!rows) co_return Fail(rows.error());
    const ServersNow servers = health_.Servers();
    // Once the list is full, only a chunk with a smaller margin than its last one can enter it.
    const size_t to_beat = counts.endangered.size() < kMaxEndangered ? SIZE_MAX : counts.endangered.back().margin;
    CodingView coding = health_.Coding();
    for (const ChunkRow& row : *rows) {
      if (IsFragment(row.record)) continue;
      if (row.record.inode() == 0) {
        ++counts.garbage;
        if (health_.AwaitsDeletion(row.id) && ++counts.undeleted == 1) counts.first_undeleted = row.id;
        continue;
      }
      const ChunkFinding finding = health_.Judge(row, servers);
      if (health_.IsWrittenOff(row, finding)) {
        ++counts.garbage;
        ++counts.written_off;
        continue;
      }
      ++counts.chunks[static_cast<size_t>(finding.state)];
      if (finding.Count(&Redundancy::readable) > finding.goal()) ++counts.above_goal;
      if (finding.in_one_rack) ++counts.in_one_rack;
      if (finding.state == proto::Health::UNDER_GOAL && !row.record.sealed()) ++counts.open_under_goal;
      counts.Add(finding);
      CountMargin(finding, &counts);
      if (finding.coded()) counts.lacking_fragments += finding.lacking();
      PICKET_CO_TRY(CountConversion(row, finding, &coding, &counts));
      const size_t margin = LossesUntilUnreadable(finding);
      if (finding.lacking() > 0 && margin == 1) ++counts.on_last_copy;
      if (finding.state == proto::Health::MISSING && finding.awaits_adoption()) ++counts.awaiting_adoption;
      if (finding.state < proto::Health::UNDER_GOAL || margin >= to_beat) continue;
      counts.endangered.push_back({InodeId(row.record.inode()), row.id, finding.state,
                                   static_cast<uint32_t>(finding.Count(&Redundancy::readable)),
                                   static_cast<uint32_t>(finding.goal()), finding.coded(), margin});
    }
    counts.blocked_conversions += coding.blocked();
    if (coding.blocked() > 0) counts.coding_lack = coding.last_lack();
    KeepMostEndangered(&counts.endangered);
    if (rows->size() < kStep) break;
    after = rows->back().id;
    if (!co_await Pause(begun, until)) co_return std::optional<Counts>();
    if (until || last_) continue;
    // The first count would call the chunks of servers that are still reporting missing, and stand for minutes.
    // Safe mode's own count goes first, because repair waits for it.
    while (reports_.Update() || safe_mode_.first_count_runs()) co_await env_.Sleep(kReportPause);
    if (std::exchange(finished, reports_.finished()) != reports_.finished()) {
      begun_ = env_.Now();
      counts = NewCounts();
      after = ChunkId();
    }
  }
  counts.ended = env_.Now();
  co_return std::optional(std::move(counts));
}

}  // namespace picket
