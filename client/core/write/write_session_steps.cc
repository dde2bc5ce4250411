// The moving task of a WriteSession: decides the next step from the state alone, takes it, looks again.
#include <algorithm>

#include "client/core/session/session_requests.h"
#include "client/core/write/put_chunk.h"
#include "client/core/write/write_session.h"
#include "common/base/mutation.h"

namespace picket {
Task<> WriteSession::Move(std::shared_ptr<WriteSession> self) {
  while (!self->file_.ended()) {
    self->Absorb();
    if (self->MoreToSend()) self->chunk_.LeaveSlowMember();
    const Step step = self->NextStep();
    if (step != Step::kWait) {
      const bool unasked = std::exchange(self->found_unreadable_, false) && step == Step::kRecover;
      auto done = co_await self->Act(step);
      self->postponed_ = !done && unasked && IdleWatch::MayPostpone(done.error());
      // No acknowledgement ends this failure, and the next one must get the full patience.
      if (unasked) self->chunk_.Progressed();
      if (!done && !self->postponed_ && !self->file_.ended()) co_await self->Failed(step, std::move(done).error());
    } else if (self->holding() && !self->queue_.empty()) {
      (void)co_await self->news_->WaitFor(self->hold_until_ - self->env_.Now());
      if (self->env_.Now() >= self->hold_until_) self->StopHolding();
    } else {
      co_await self->news_->Wait();
    }
  }
  if (self->stream_) self->stream_->Stop();
}

Task<> WriteSession::RecoverIdle(std::shared_ptr<const Pipeline> pipeline, Error cause) {
  if (stream_ != pipeline) co_return;
  if (stream_->broken() && !postponed_) co_return;  // its recovery is under way
  postponed_ = false;
  found_unreadable_ = true;
  stream_->Break(std::move(cause));
  news_->NotifyAll();
}

Task<> WriteSession::Failed(Step step, Error error) {
  error = co_await file_.Explained(std::move(error));
  if (error.code == Code::kQuotaExceeded && !file_.ended() && !file_.opened.created && !adopted()) {
    // What was appended stays, and the next writer does not have to wait for the lease.
    (void)co_await file_.SendClose(/*mtime=*/0, file_.options.patience);
  } else if (step == Step::kBegin && !stream_ && acked_ <= begin_ && !adopted()) {
    co_await file_.ReleaseUnused(error.code);
  }
  if (!file_.opened.created && !adopted()) co_await file_.RecoverAfterDamage(error.code);
  file_.GiveUp(std::move(error));
}

WriteSession::Step WriteSession::NextStep() const {
  if (!stream_) {
    // A chunk that is about to be reopened is synced with its new bytes.
    if (SyncWanted() && HasUnsynced() && (queue_.empty() || unsynced_from_ < index_)) return Step::kSyncSealed;
    if (holding()) return Step::kWait;
    if (!queue_.empty()) return MayPut() ? Step::kPut : Step::kBegin;
    if (!rewrites_.empty()) return Step::kOverwrite;
    return closing_ ? Step::kFinish : Step::kWait;
  }
  if (stream_->expired() && stream_->in_flight() > 0) return Step::kWait;
  if (stream_->broken()) return postponed_ && IsIdle() ? Step::kWait : Step::kRecover;
  const bool all_sent = sent_ == queue_.size() || queue_[sent_].index != index_;
  const bool one_at_a_time = congested_ && held_several_;
  if (!all_sent) return stream_->room() && !(one_at_a_time && sent_ > 0) ? Step::kSend : Step::kWait;
  const bool drained = stream_->in_flight() == 0;
  if (drained && (ChunkFull() || ((closing_ || !rewrites_.empty()) && queue_.empty()))) return Step::kSeal;
  if (SyncWanted()) {
    // Earlier chunks can be reopened only while no new chunk is open.
    if (HasUnsynced()) return drained ? Step::kSeal : Step::kWait;
    if (stream_->sync_asked() < stream_->end() && stream_->room()) return Step::kSync;
  }
  if (TellWanted() && drained && stream_->told() < stream_->acked()) return Step::kTell;
  return Step::kWait;
}

Task<Status> WriteSession::Act(Step step) {
  switch (step) {
    case Step::kWait: break;
    case Step::kSend: SendNext(); break;
    case Step::kSync: stream_->SendSync(); break;
    case Step::kTell: stream_->Tell(); break;
    case Step::kPut: co_return co_await Put();
    case Step::kBegin: co_return co_await BeginChunk();
    case Step::kRecover: co_return co_await chunk_.Recover();
    case Step::kSeal: co_return co_await Seal();
    case Step::kSyncSealed: co_return co_await SyncSealed();
    case Step::kOverwrite: co_return co_await OverwriteChunk();
    case Step::kFinish: co_return co_await Finish();
  }
  co_return Status();
}

// Takes in what the stream has learned: acknowledged packets leave the queue.
void WriteSession::Absorb() {
  if (!stream_) return;
  const uint64_t acked = stream_->acked();
  while (!queue_.empty() && queue_.front().index == index_ && queue_.front().packet.end() <= acked) {
    queue_.pop_front();
    if (sent_ > 0) --sent_;
    if (reserve_) reserve_(queue_.size());
  }
  bool news = false;
  if (ChunkStart() + acked > acked_) {
    acked_ = ChunkStart() + acked;
    file_.keeper->congested() = congested_ = stream_->congested().value_or(congested_);
    TraceAcknowledged(&env_, stream_->grant(), acked);
    chunk_.Progressed();
    news = true;
  }
  if (const uint64_t told = PICKET_MUTANT(client_flush_tells) ? acked : stream_->told(); ChunkStart() + told > told_) {
    told_ = ChunkStart() + told;
    news = true;
  }
  if (!HasUnsynced() && stream_->synced() > 0 && ChunkStart() + stream_->synced() > synced_) {
    synced_ = ChunkStart() + stream_->synced();
    news = true;
  }
  if (news) news_->NotifyAll();
}

void WriteSession::SendNext() {
  const Packet& packet = queue_[sent_].packet;
  const bool sync = SyncWanted() && !HasUnsynced() && ChunkStart() + packet.end() >= sync_target_;
  stream_->Send(packet, sync, /*flush=*/TellWanted() && ChunkStart() + packet.end() == tell_target_);
  ++sent_;
}

Status WriteSession::Rewind() {
  sent_ = 0;
  Absorb();
  if (queue_.empty() || queue_.front().index != index_ || queue_.front().packet.offset >= stream_->acked()) return {};
  auto tail = TailOf(queue_.front().packet, stream_->acked());
  if (!tail) return Fail(std::move(tail).error());
  queue_.front().packet = std::move(*tail);
  return {};
}

// ---- a chunk's life --------------------------------------------------------------------------------

// A new chunk at the end of the file, or the last one opened again, with all its bytes.
Task<Status> WriteSession::BeginChunk() {
  may_put_ = false;
  WantedChunk wanted{.index = index_, .waits_out_safe_mode = true};
  if (reopen_) wanted.reopen = ReopenRequest(*reopen_, "append");
  PICKET_CO_TRY(co_await chunk_.Begin(std::move(wanted)));
  const int placed = stream_->grant().chain_size();
  if (placed < static_cast<int>(status().replication()) && file_.warnings.empty()) {
    file_.warnings.push_back(fmt::format("{} of {} replicas could be placed", placed, status().replication()));
  }
  reopen_.reset();
  unsynced_to_ = std::min(unsynced_to_, index_);
  co_return Status();
}

Task<Status> WriteSession::Seal() {
  const std::shared_ptr<ChunkStream> stream = stream_;
  // The replicas sync the seal of a partly durable chunk anyway.
  const bool sync = file_.options.sync || SyncWanted() || synced_ > ChunkStart();
  const bool close = closing_ && queue_.empty() && rewrites_.empty() && !adopted();
  PICKET_CO_TRY(co_await chunk_.Seal(sync, close));
  if (!stream_) Sealed(stream->grant(), stream->end(), sync);
  co_return Status();
}

void WriteSession::Sealed(const proto::WriteGrant& grant, uint64_t length, bool durable) {
  if (!durable) {
    if (!HasUnsynced()) unsynced_from_ = index_;
    unsynced_to_ = index_ + 1;
  }
  acked_ = told_ = ChunkStart() + length;  // what is sealed is seen at every replica
  if (!HasUnsynced()) synced_ = told_;
  if (length == chunk_size_) {
    ++index_;
  } else {
    reopen_.emplace();
    reopen_->set_chunk(grant.token().chunk());
    reopen_->set_version(grant.token().version());
    reopen_->set_length(length);
  }
  news_->NotifyAll();
}

Task<Status> WriteSession::Finish() {
  if (adopted()) {
    file_.closed = file_.opened.status;
  } else {
    PICKET_CO_TRY(co_await file_.Close());
  }
  news_->NotifyAll();
  co_return Status();
}

}  // namespace picket
