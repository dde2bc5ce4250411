#include "client/core/write/random_write_session.h"

#include <algorithm>
#include <tuple>

#include "common/base/mutation.h"

namespace picket {

RandomWriteSession::RandomWriteSession(Env& env, std::shared_ptr<MasterClient> master,
                                       std::shared_ptr<SessionKeeper> keeper, ChunkPuts& puts, OpenedSession opened,
                                       WriteSessionOptions options, bool waits_for_servers)
    : env_(env),
      puts_(puts),
      file_{env, std::move(master), std::move(keeper), std::move(opened), std::move(options), [this] { Stop(); }},
      waits_for_servers_(waits_for_servers) {}

// ---- endings ---------------------------------------------------------------------------------------

void RandomWriteSession::Stop() {
  for (RandomWriteChunk& chunk : chunks_) chunk.Stop();
}

Task<Status> RandomWriteSession::InTurn(std::shared_ptr<RandomWriteSession> self, Task<Status> step) {
  SessionFile& file = self->file_;
  const auto turn = co_await self->turn_.Lock();
  PICKET_CO_TRY(file.Usable());
  Status outcome = co_await std::move(step);
  if (outcome) co_return outcome;
  if (file.Survives(outcome.error())) {
    // Those that were sealed beside the refused one, or that were never begun.
    self->chunks_.remove_if([](const RandomWriteChunk& chunk) { return !chunk.acked(); });
    co_return outcome;
  }
  Error error = co_await file.Explained(std::move(outcome).error());
  if (!file.error && error.code == Code::kQuotaExceeded && co_await self->Finish()) {
    // What was written stays, and the next writer does not have to wait for the lease.
    file.closed.reset();
  }
  const bool recovered = co_await file.RecoverAfterDamage(error.code);
  file.GiveUp(std::move(error));
  if (recovered) self->chunks_.clear();
  co_return Fail(*file.error);
}

// ---- which chunks are open -------------------------------------------------------------------------

Task<Status> RandomWriteSession::Reach(uint64_t offset) {
  const uint64_t index = offset / file_.chunk_size();
  if (!chunks_.empty()) {
    RandomWriteChunk& last = chunks_.back();
    if (last.index() == index) co_return Status();
    const bool stays = !last.grown() && offset != position_ && file_.keeper->random_chunks() <= kMaxOpenOfClient;
    if (stays) {
      PICKET_CO_TRY(co_await last.Flush());
    } else {
      PICKET_CO_TRY(co_await last.Seal(false));
      chunks_.pop_back();
    }
  }
  const auto open = std::ranges::find(chunks_, index, &RandomWriteChunk::index);
  if (open == chunks_.end()) co_return co_await Open(index);
  chunks_.splice(chunks_.end(), chunks_, open);
  co_return Status();
}

// The master may have opened the chunk before it refused. It would then let no other be opened, nor the file be closed.
Task<Status> RandomWriteSession::SealRefused() {
  if (!refused_) co_return Status();
  const uint64_t index = *refused_;
  const auto found = co_await file_.Locate(index, 1, file_.options.patience);
  if (!found) co_return Fail(found.error());
  const bool is_open = found->chunks_size() > 0 && found->chunks(0).index() == index && !found->chunks(0).sealed();
  if (is_open) {
    const Status begun = co_await chunks_.emplace_front(file_, index).Begin(found->chunks(0), waits_for_servers_);
    if (!begun) chunks_.pop_front();
    PICKET_CO_TRY(begun);
  }
  refused_.reset();
  co_return co_await SealFirst(is_open ? 1 : 0);
}

Task<Status> RandomWriteSession::Open(uint64_t index) {
  if (refused_ != index) PICKET_CO_TRY(co_await SealRefused());
  if (chunks_.size() == kMaxOpen) PICKET_CO_TRY(co_await SealFirst(1));
  std::optional<proto::ChunkLocation> there = std::exchange(put_, std::nullopt);
  if (index >= chunk_count_) {
    chunk_count_ = index + 1;
    there.reset();
  } else if (!there || index != 0) {
    auto found = co_await file_.Locate(index, 1, file_.options.patience);
    if (!found) co_return Fail(std::move(found).error());
    const bool exists = found->chunks_size() > 0 && found->chunks(0).index() == index;
    there = exists ? std::optional(found->chunks(0)) : std::nullopt;
  }
  if (!there) PICKET_CO_TRY(co_await SealFirst(chunks_.size()));  // a new chunk is open alone

  const size_t others = chunks_.size();
  if (others > 0 && !std::exchange(watched_, true)) env_.Spawn(WatchAges(&env_, weak_from_this()));
  RandomWriteChunk& chunk = chunks_.emplace_back(file_, index);
  Status begun = co_await chunk.Begin(there, waits_for_servers_);
  if (!begun && begun.error().code == Code::kConflict && others > 0) {
    // The master opens no other chunk beside one that was never sealed.
    PICKET_CO_TRY(co_await SealFirst(others));
    begun = co_await chunk.Begin(there, waits_for_servers_);
  }
  if (begun) refused_.reset();
  if (!begun && (begun.error().code == Code::kQuotaExceeded || file_.Survives(begun.error()))) {
    chunks_.pop_back();
    if (!there && begun.error().code != Code::kQuotaExceeded) refused_ = index;
  } else if (!begun && written_ == 0 && !chunk.acked()) {
    co_await file_.ReleaseUnused(begun.error().code);
  }
  co_return begun;
}

Task<Status> RandomWriteSession::SealFirst(size_t count) {
  while (count > 0) {
    std::vector<Task<Status>> seals;
    auto end = chunks_.begin();
    for (; count > 0 && seals.size() < kSealedAtOnce; ++end, --count) seals.push_back(end->Seal(false));
    PICKET_CO_TRY(co_await AllSucceed(&env_, std::move(seals)));
    chunks_.erase(chunks_.begin(), end);
  }
  co_return Status();
}

Task<> RandomWriteSession::WatchAges(Env* env, std::weak_ptr<RandomWriteSession> weak) {
  while (true) {
    co_await env->Sleep(kStay / 4);
    const auto self = weak.lock();
    if (!self || !self->file_.Usable()) co_return;
    if (self->chunks_.size() < 2) continue;
    // A seal that finds no master would hold up, and then end, a writer that has not asked for it.
    if (co_await self->file_.Locate(0, 1, kProbeTimeout)) (void)co_await InTurn(self, self->SealOld());
  }
}

// The last one stays, as that of any writer does.
Task<Status> RandomWriteSession::SealOld() {
  size_t old = 0;
  for (auto next = chunks_.begin(); next != chunks_.end();) {
    const auto chunk = next++;
    if (next == chunks_.end() || env_.Now() - chunk->opened_at() < kStay) continue;
    chunks_.splice(chunks_.begin(), chunks_, chunk);
    ++old;
  }
  co_return co_await SealFirst(old);
}

IdleWatch::OpenChunk RandomWriteSession::LastChunk() const {
  if (chunks_.empty() || !chunks_.back().stream()) return {};
  const RandomWriteChunk& last = chunks_.back();
  return {last.stream(), last.index(), last.stream()->serial()};
}

Task<> RandomWriteSession::RecoverIdle(std::shared_ptr<const Pipeline> pipeline, Error cause) {
  std::ignore = co_await InTurn(shared_from_this(), RecoverLast(std::move(pipeline), std::move(cause)));
}

Task<Status> RandomWriteSession::RecoverLast(std::shared_ptr<const Pipeline> pipeline, Error cause) {
  if (LastChunk().pipeline != pipeline) co_return Status();
  co_return co_await chunks_.back().RecoverIdle(std::move(cause));
}

std::optional<uint64_t> RandomWriteSession::OpenLength(uint64_t index) const {
  const auto open = std::ranges::find(chunks_, index, &RandomWriteChunk::index);
  return open == chunks_.end() ? std::nullopt : open->acked();
}

std::optional<uint64_t> RandomWriteSession::ShownLength(uint64_t index) const {
  const auto open = std::ranges::find(chunks_, index, &RandomWriteChunk::index);
  return open == chunks_.end() || !open->acked() ? std::nullopt : std::optional(open->shown());
}

uint64_t RandomWriteSession::EndBy(uint64_t (RandomWriteChunk::*length)() const) const {
  uint64_t end = file_.sealed_length;
  for (const RandomWriteChunk& chunk : chunks_) {
    if (const uint64_t bytes = (chunk.*length)()) end = std::max(end, chunk.index() * file_.chunk_size() + bytes);
  }
  return end;
}

uint64_t RandomWriteSession::ShownEnd() const { return EndBy(&RandomWriteChunk::shown); }
uint64_t RandomWriteSession::GivenEnd() const { return EndBy(&RandomWriteChunk::tail); }

uint64_t RandomWriteSession::GivenLength(uint64_t index) const {
  const auto open = std::ranges::find(chunks_, index, &RandomWriteChunk::index);
  return open == chunks_.end() ? 0 : open->tail();
}

std::vector<Extent> RandomWriteSession::Unseen(uint64_t begin, uint64_t end) const {
  std::vector<Extent> unseen;
  for (const RandomWriteChunk& chunk : chunks_) chunk.AddUnseen(begin, end, &unseen);
  return unseen;
}

bool RandomWriteSession::ShowsAllBelow(uint64_t end) const {
  return std::ranges::all_of(chunks_, [end](const RandomWriteChunk& chunk) { return chunk.ShowsAllBelow(end); });
}

uint64_t RandomWriteSession::UnsyncedMemory() const {
  uint64_t bytes = 0;
  for (const RandomWriteChunk& chunk : chunks_) bytes += chunk.unsynced_memory();
  return bytes;
}

// ---- the caller's side -----------------------------------------------------------------------------

Task<Status> RandomWriteSession::WriteAt(std::shared_ptr<RandomWriteSession> self, uint64_t offset, Buffer data,
                                         bool sync_follows) {
  PICKET_CO_TRY(self->file_.Usable());
  // Refused before anything is begun: the writer stays good for other writes, and for its close.
  if (offset > kMaxFileBytes || data.size() > kMaxFileBytes - offset) {
    co_return Fail(Code::kInvalidArgument,
                   self->file_.options.path + ": a file cannot be longer than " + std::to_string(kMaxFileBytes) + " bytes");
  }
  co_return co_await InTurn(self, self->Write(offset, std::move(data), sync_follows));
}

Task<Status> RandomWriteSession::Write(uint64_t offset, Buffer data, bool sync_follows) {
  while (!data.empty()) {
    const uint64_t at = offset % file_.chunk_size();
    const uint64_t size = std::min<uint64_t>(data.size(), file_.chunk_size() - at);
    PICKET_CO_TRY(co_await Reach(offset));
    const bool sync_next = sync_follows && size == data.size();
    PICKET_CO_TRY(co_await chunks_.back().WriteAt(at, data.Slice(0, size), sync_next));
    written_ += size;
    position_ = offset += size;
    data = data.Slice(size, data.size() - size);
  }
  co_return Status();
}

Task<Status> RandomWriteSession::FlushLast() {
  if (chunks_.empty()) co_return Status();
  co_return co_await chunks_.back().Flush();
}

Task<Status> RandomWriteSession::SyncAll() {
  std::vector<Task<Status>> syncs;
  for (RandomWriteChunk& chunk : chunks_) {
    if (&chunk == &chunks_.back() || (chunk.dirty() && !PICKET_MUTANT(client_sync_every_chunk))) syncs.push_back(chunk.Sync());
  }
  co_return co_await AllSucceed(&env_, std::move(syncs));
}

Task<Result<proto::FileStatus>> RandomWriteSession::Close(std::shared_ptr<RandomWriteSession> self) {
  const SessionFile& file = self->file_;
  if (file.closed) co_return *file.closed;
  PICKET_CO_TRY(co_await InTurn(self, self->Finish()));
  co_return *file.closed;
}

Task<Status> RandomWriteSession::Finish() {
  PICKET_CO_TRY(co_await SealRefused());
  if (chunks_.empty()) co_return co_await file_.Close();
  PICKET_CO_TRY(co_await SealFirst(chunks_.size() - 1));
  co_return co_await chunks_.back().Seal(/*close=*/true);
}

}  // namespace picket
