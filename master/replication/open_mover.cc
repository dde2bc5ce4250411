#include "master/replication/open_mover.h"

#include <algorithm>
#include <utility>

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
  if (leaving.empty()) return std::nullopt;
  Granter::Ask ask;
  ask.writer = ChunkWriter{chunk, session->inode, session->generation, session->holder()};
  ask.reason = "it is to go on without " + leaving;
  ask.deadline = env_.Now() + kTime;
  // While nobody in service has the bytes, one that leaves must stay for them, beside those that replace it.
  ask.wanted = record.replication() + (in_service == 0 ? 1 : 0);
  return ask;
}

void OpenMover::Move(ChunkId chunk) {
  std::erase_if(not_before_, [&](const auto& entry) { return entry.second <= env_.Now(); });
  if (in_flight_.size() >= kMaxInFlight || in_flight_.contains(chunk) || not_before_.contains(chunk)) return;
  if (!Plan(chunk)) return;
  in_flight_.insert(chunk);
  env_.Spawn(Run(this, chunk));
}

Task<> OpenMover::Run(OpenMover* self, ChunkId chunk) {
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
    auto granted = co_await self->granter_.Grant(std::move(*ask));
    if (!granted) moved = Fail(granted.error());
  }
  self->in_flight_.erase(chunk);
  if (moved) co_return;
  PICKET_LOG(self->env_, kInfo, "chunk {} does not go on without its leaving servers yet: {}", ToString(chunk),
             moved.error().ToString());
  if (self->not_before_.size() < kMaxRemembered) self->not_before_[chunk] = self->env_.Now() + kRetryAfter;
}

}  // namespace picket
