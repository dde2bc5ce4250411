// The moving task of a WriteSession: decides the next step from the state alone, takes it, looks again.
#include <algorithm>

#include "client/core/session/refresh_token.h"
#include "client/core/session/session_requests.h"
#include "client/core/write/unused_session.h"
#include "client/core/write/write_failure.h"
#include "client/core/write/write_session.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {
Task<> WriteSession::Move(std::shared_ptr<WriteSession> self) {
  while (!self->ended_) {
    self->Absorb();
    self->LeaveSlowMember();
    const Step step = self->NextStep();
    if (step != Step::kWait) {
      auto done = co_await self->Act(step);
      if (!done) {
        Error error = std::move(done).error();
        if (LosesSession(error.code)) error = co_await self->Explained(std::move(error));
        if (error.code == Code::kQuotaExceeded && !self->ended_ && !self->opened_.created && !self->adopted()) {
          // What was appended stays, and the next writer does not have to wait for the lease.
          const auto closed = co_await self->SendClose(/*mtime_ns=*/0);
          if (closed) self->keeper_->Remove(*self->master_, InodeId(self->opened_.status.inode()), Generation(self->opened_.generation));
        } else if (step == Step::kBegin && !self->stream_ && self->acked_ <= self->begin_ && !self->ended_ &&
                   !self->adopted()) {
          self->finishing_ = true;
          co_await ReleaseUnusedSession(&self->env_, self->master_, self->keeper_, &self->opened_, error.code);
          self->finishing_ = false;
        }
        self->GiveUp(std::move(error));
      }
    } else {
      co_await self->news_->Wait();
    }
  }
  if (self->stream_) self->stream_->Stop();
}

WriteSession::Step WriteSession::NextStep() const {
  if (!stream_) {
    // A chunk that is about to be reopened is synced with its new bytes.
    if (SyncWanted() && HasUnsynced() && (queue_.empty() || unsynced_from_ < index_)) return Step::kSyncSealed;
    if (!queue_.empty()) return MayPut() ? Step::kPut : Step::kBegin;
    return closing_ ? Step::kFinish : Step::kWait;
  }
  if (stream_->expired() && stream_->in_flight() > 0) return Step::kWait;
  if (stream_->broken()) return Step::kRecover;
  const bool all_sent = sent_ == queue_.size() || queue_[sent_].index != index_;
  if (!all_sent) return stream_->room() ? Step::kSend : Step::kWait;
  const bool drained = stream_->in_flight() == 0;
  if (drained && (ChunkFull() || (closing_ && queue_.empty()))) return Step::kSeal;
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
    case Step::kRecover: co_return co_await Recover();
    case Step::kSeal: co_return co_await Seal();
    case Step::kSyncSealed: co_return co_await SyncSealed();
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
  }
  bool news = false;
  if (ChunkStart() + acked > acked_) {
    acked_ = ChunkStart() + acked;
    keeper_->congested() = congested_ = stream_->congested().value_or(congested_);
    stream_->TraceAcknowledged();
    patience_.Progressed();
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

// Starts a pipeline recovery, in which the master replaces the member.
void WriteSession::LeaveSlowMember() {
  constexpr Nanos kBetweenReplacements = 60s;  // in case it does not help
  if (!stream_ || !stream_->slow_member() || stream_->broken() || PICKET_MUTANT(client_leaves_slow_member)) return;
  const bool spare = static_cast<int>(opened_.live_servers) > stream_->grant().chain_size();
  const bool all_sent = stream_->end() == chunk_size_ || (closing_ && sent_ == queue_.size());
  if (!spare || all_sent || env_.Now() < keep_members_until_) return;
  keep_members_until_ = env_.Now() + kBetweenReplacements;
  stream_->Break(Error(Code::kUnavailable, "the link of chunkserver " + ToString(stream_->slow_member()) +
                                               " is much slower than those of the other replicas"));
}

void WriteSession::SendNext() {
  const Packet& packet = queue_[sent_].packet;
  const bool sync = SyncWanted() && !HasUnsynced() && ChunkStart() + packet.end() >= sync_target_;
  stream_->Send(packet, sync, /*flush=*/TellWanted() && ChunkStart() + packet.end() == tell_target_);
  ++sent_;
  sent_end_ = std::max(sent_end_, packet.end());
}

// ---- a chunk's life --------------------------------------------------------------------------------

// A new chunk at the end of the file, or the last one opened again, with all its bytes. `mutation` is for the new one:
// to a grant that was overtaken, the master has but one answer (standing_grant.h), so each attempt is a request of its
// own.
Task<Result<proto::WriteGrant>> WriteSession::AskForChunk(const proto::MutationId* mutation,
                                                          std::vector<ServerId> avoided, Mono deadline) {
  if (reopen_) {
    proto::GrantRequest request = ReopenRequest(*reopen_, "append");
    for (const ServerId server : avoided) request.add_failed_servers(server.value);
    Sign(&request);
    co_return co_await master_->Mutate<proto::WriteGrant>(proto::GRANT, std::move(request), deadline);
  }
  proto::AddChunkRequest request = NewChunkRequest(index_, avoided);
  *request.mutable_mutation() = *mutation;
  request.set_preferred_host(options_.preferred_host);
  Sign(&request);
  co_return co_await master_->Read<proto::WriteGrant>(proto::ADD_CHUNK, request, deadline);
}

Task<Status> WriteSession::BeginChunk() {
  const Mono begun = env_.Now();
  PlacementPatience placement;
  // One chunk, whatever it takes: an attempt that failed late may have made it.
  const auto mutation = co_await master_->NewMutation();
  while (!ended_) {
    const Mono asked = env_.Now();
    const auto avoided = health_.AllAvoided(asked);
    auto grant = co_await AskForChunk(&mutation.id(), avoided, std::max(begun, master_->progressed()) + options_.patience);
    if (ended_) co_return Status();
    if (grant) {
      if (grant->chain_size() < static_cast<int>(opened_.status.replication()) && warnings_.empty()) {
        warnings_.push_back(std::to_string(grant->chain_size()) + " of " +
                            std::to_string(opened_.status.replication()) + " replicas could be placed");
      }
      sent_end_ = reopen_ ? reopen_->length() : 0;
      reopen_.reset();
      unsynced_to_ = std::min(unsynced_to_, index_);
      patience_.Progressed();
      co_return co_await OpenStream(std::move(*grant), sent_end_);
    }
    Error error = std::move(grant).error();
    const Mono end = patience_.Failed();
    if (error.code == Code::kNotEnoughReplicas) {
      // Better a server that failed lately than none.
      if (!avoided.empty()) {
        health_.Forgive();
        continue;
      }
      if (placement.Exhausted(error, asked, env_.Now())) co_return Fail(std::move(error));
    } else if (error.server != 0 && !IsFenced(error.code)) {
      health_.Disappointed(ServerId(error.server), env_.Now());
    } else if (!NeedsNewToken(error.code) && error.code != Code::kSafeMode) {
      co_return Fail(std::move(error));
    }
    if (env_.Now() >= end) co_return Fail(std::move(error));
    co_await patience_.BackOff(error);
  }
  co_return Status();
}

Task<Status> WriteSession::OpenStream(proto::WriteGrant grant, uint64_t acked) {
  if (grant.chain_size() == 0 || (grant.chunk_size() != 0 && grant.chunk_size() != chunk_size_)) {
    co_return Fail(Code::kInternal, "the master's grant of chunk " + ToHex(grant.token().chunk()) +
                                                " has no replicas or another chunk size");
  }
  const uint64_t length = grant.length();
  if (length < acked && !PICKET_MUTANT(client_grant_below_acked)) {
    co_return Fail(Code::kIntegrity, "chunk " + ToHex(grant.token().chunk()) + " goes on from " +
                                                 std::to_string(length) + " bytes, but " + std::to_string(acked) +
                                                 " were acknowledged");
  }
  if (length > sent_end_ && !PICKET_MUTANT(client_grant_beyond_sent)) {
    co_return Fail(Code::kIntegrity, "chunk " + ToHex(grant.token().chunk()) + " is said to hold " +
                                                 std::to_string(length) + " bytes, of which this writer knows " +
                                                 std::to_string(sent_end_));
  }
  stream_ = std::make_shared<ChunkStream>(env_, std::move(grant), options_.sync, news_, keeper_->channels());
  sent_ = 0;
  Absorb();
  if (!queue_.empty() && queue_.front().index == index_ && queue_.front().packet.offset < length) {
    auto tail = TailOf(queue_.front().packet, length);
    if (!tail) co_return Fail(std::move(tail).error());
    queue_.front().packet = std::move(*tail);
  }
  co_await ChunkStream::Connect(stream_, patience_.ProbeTimeout());
  co_return Status();
}

Status WriteSession::Running() const {
  if (ended_) return Fail(Code::kInvalidArgument, options_.path + ": the writer has ended");
  return {};
}

Task<Status> WriteSession::Refresh() {
  const auto stream = stream_;
  auto token = co_await recovery_.Refresh(stream, [this] { return Running(); });
  if (ended_) co_return Status();
  if (!token) co_return Fail(std::move(token).error());
  if (*token) {
    stream->Renew(std::move(**token));
    sent_ = 0;
  }
  co_return Status();
}

Task<Status> WriteSession::Recover() {
  if (stream_->expired()) co_return co_await Refresh();
  const Error cause = *stream_->broken();
  const auto old = stream_;
  const WriteFailure failure = recovery_.Classify(cause, old->grant());
  if (failure.verdict == WriteVerdict::kFinal) co_return Fail(cause);
  old->Stop();
  co_await recovery_.Blame(failure, old->grant().chain(0));
  if (ended_) co_return Status();
  PICKET_LOG(env_, kWarning, "writing {}: chunk {} at version {} broke at {} bytes acknowledged: {}", options_.path,
             ToHex(old->grant().token().chunk()), Version(old->grant().token().version()).ToString(), old->acked(),
             cause.ToString());
  PipelineRecovery::Writer writer{[this] { return Running(); }, [this, old](proto::GrantRequest* request) {
                                    request->set_acked_length(old->acked());
                                    request->set_slow_server(old->slow_member().value);
                                    Sign(request);
                                  }};
  auto grant = co_await recovery_.Regrant(old->grant(), cause, std::move(writer));
  if (ended_) co_return Status();
  if (!grant) co_return Fail(std::move(grant).error());
  env_.Reached("writer_goes_on");
  co_return co_await OpenStream(std::move(**grant), old->acked());
}

Task<Status> WriteSession::Seal() {
  const auto stream = stream_;
  const bool last = closing_ && queue_.empty() && !adopted();
  // The replicas sync the seal of a partly durable chunk anyway.
  const bool sync = options_.sync || SyncWanted() || synced_ > ChunkStart();
  auto sealed = co_await ChunkStream::Seal(stream, sync);
  if (ended_) co_return Status();
  if (!sealed) {
    stream->Break(std::move(sealed).error());
    co_return Status();
  }
  auto committed = co_await Commit(stream->grant(), stream->end(), std::move(*sealed), sync, last);
  if (ended_) co_return Status();
  if (!committed) {
    if (!NeedsNewToken(committed.error().code)) co_return Fail(std::move(committed).error());
    stream->Break(std::move(committed).error());
    co_return Status();
  }
  patience_.Progressed();
  stream->Leave();
  stream_.reset();
  Sealed(stream->grant(), stream->end(), sync);
  if (last) Ended(std::move(*committed->mutable_status()));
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

Task<Result<proto::CommitSealResponse>> WriteSession::Commit(proto::WriteGrant grant, uint64_t length,
                                                             proto::SealResponse sealed, bool sync, bool last) {
  proto::CommitSealRequest request = SealedRequest(grant, length, sealed, sync);
  Sign(&request);
  request.set_close(last);
  if (stream_) request.set_slow_server(stream_->SlowMemberAtEnd().value);
  if (last) request.set_mtime_ns(options_.mtime_ns);
  finishing_ = last;
  auto committed = co_await master_->Mutate<proto::CommitSealResponse>(proto::COMMIT_SEAL, std::move(request),
                                                                       env_.Now() + options_.patience);
  finishing_ = false;
  co_return committed;
}

Task<Result<proto::CloseResponse>> WriteSession::SendClose(int64_t mtime_ns) {
  proto::CloseRequest request;
  Sign(&request);
  request.set_mtime_ns(mtime_ns);
  finishing_ = true;
  auto closed = co_await master_->Mutate<proto::CloseResponse>(proto::CLOSE, std::move(request),
                                                               env_.Now() + options_.patience);
  finishing_ = false;
  co_return closed;
}

Task<Status> WriteSession::Finish() {
  if (adopted()) {
    Ended(opened_.status);
    co_return Status();
  }
  auto closed = co_await SendClose(options_.mtime_ns);
  if (ended_) co_return Status();
  if (!closed) co_return Fail(std::move(closed).error());
  Ended(std::move(*closed->mutable_status()));
  co_return Status();
}

}  // namespace picket
