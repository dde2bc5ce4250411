#include "master/health/chunk_census.h"

#include <algorithm>
#include <set>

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

}  // namespace

Task<std::optional<ChunkCensus::Counts>> ChunkCensus::Ask(Nanos patience) {
  if (!running_ && env_.Now() >= next_) {
    running_ = true;
    begun_ = env_.Now();
    env_.Spawn(Run(this));
  }
  const Mono end = env_.Now() + patience;
  while (!last_ && running_ && env_.Now() < end) (void)co_await ended_.WaitFor(end - env_.Now());
  co_return last_;
}

Task<std::optional<ChunkCensus::Counts>> ChunkCensus::AskFresh(Nanos patience) {
  (void)co_await Ask(0ns);
  const Mono end = begun_ + patience;
  while (running_ && env_.Now() < end) (void)co_await ended_.WaitFor(end - env_.Now());
  co_return last_;
}

Task<> ChunkCensus::Run(ChunkCensus* self) {
  if (Status walked = co_await self->Walk(); !walked) {
    PICKET_LOG(self->env_, kWarning, "the chunks cannot be counted: {}", walked.error().ToString());
  }
  self->running_ = false;
  self->next_ = self->env_.Now() + std::max(kFresh, kRests * (self->env_.Now() - self->begun_));
  self->ended_.NotifyAll();
}

Task<Status> ChunkCensus::Walk() {
  for (;;) {
    const Mono begun = env_.Now();
    const auto surveyed = health_.unadopted().Advance();
    if (!surveyed) co_return Fail(surveyed.error());
    if (*surveyed) break;
    co_await env_.Sleep(kRests * (env_.Now() - begun));
  }
  Counts counts;
  counts.ahead = health_.unadopted().count();
  for (ChunkId after;;) {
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
        continue;
      }
      const ChunkFinding finding = health_.Judge(row, servers);
      ++counts.chunks[static_cast<size_t>(finding.state)];
      if (finding.Count(&Redundancy::readable) > finding.goal()) ++counts.above_goal;
      if (finding.in_one_rack) ++counts.in_one_rack;
      counts.Add(finding);
      if (finding.coded()) counts.lacking_fragments += finding.lacking();
      PICKET_CO_TRY(coding.Count(row, finding, /*in_snapshot=*/false, &counts.coding));
      const size_t margin = LossesUntilUnreadable(finding);
      if (finding.coded() && margin == 1) ++counts.without_spare_fragment;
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
    co_await env_.Sleep(kRests * (env_.Now() - begun));
  }
  counts.ended = env_.Now();
  last_ = counts;
  co_return Status();
}

}  // namespace picket
