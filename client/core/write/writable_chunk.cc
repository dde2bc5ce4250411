#include "client/core/write/writable_chunk.h"

#include <algorithm>

#include "client/core/session/local_shortage.h"
#include "client/core/session/refresh_token.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {
namespace {

Status CheckGrantedLength(const proto::WriteGrant& grant, uint64_t acked, uint64_t sent) {
  if (PICKET_MUTANT(client_random_grant)) return {};
  if (grant.length() < acked && !PICKET_MUTANT(client_grant_below_acked)) {
    return Fail(Code::kIntegrity, fmt::format("chunk {} goes on from {} bytes, but {} were acknowledged",
                                              ToHex(grant.token().chunk()), grant.length(), acked));
  }
  if (grant.length() > sent && !PICKET_MUTANT(client_grant_beyond_sent)) {
    return Fail(Code::kIntegrity, fmt::format("chunk {} is said to hold {} bytes, of which this writer knows {}",
                                              ToHex(grant.token().chunk()), grant.length(), sent));
  }
  return {};
}

}  // namespace

Task<Status> WritableChunk::Begin(WantedChunk wanted) {
  waits_for_servers_ = wanted.waits_for_servers;
  sent_end_ = wanted.reopen ? wanted.reopen->acked_length() : 0;
  PICKET_CO_ASSIGN(grant, co_await AcquireChunk(&file_, &patience_, std::move(wanted)));
  co_return co_await OpenStream(std::move(grant), sent_end_);
}

Task<Status> WritableChunk::OpenStream(proto::WriteGrant grant, uint64_t acked) {
  if (grant.chain_size() == 0 || (grant.chunk_size() != 0 && grant.chunk_size() != file_.chunk_size())) {
    co_return Fail(Code::kInternal, "the master's grant of chunk " + ToHex(grant.token().chunk()) +
                                        " has no replicas or another chunk size");
  }
  PICKET_CO_TRY(CheckGrantedLength(grant, acked, sent_end_));
  file_.NoteRevision(grant.revision());
  stream_ = std::make_shared<ChunkStream>(env_, std::move(grant), file_.options.sync, news_, file_.keeper->lender(),
                                          file_.master);
  acked_lost_ = false;
  PICKET_CO_TRY(rewind_());
  co_await ChunkStream::Connect(stream_, patience_.ProbeTimeout());
  co_return Status();
}

void WritableChunk::LeaveSlowMember() {
  if (stream_->broken()) return;
  if (auto cause = recovery_.LeaveSlowMember(*stream_)) stream_->Break(std::move(*cause));
}

Status WritableChunk::MayRecover() const {
  if (waits_for_servers_) PICKET_TRY(patience_.CheckDisks());
  return file_.Usable();
}

Task<Status> WritableChunk::Recover(uint64_t durable) {
  const auto old = stream_;
  const Error cause = old->broken().value_or(Error());
  sent_end_ = std::max(sent_end_, old->end());
  if (old->expired()) co_return co_await Refresh(cause);
  // A new grant brings no descriptor. A writer that survives the error asks for one at its next call.
  if (IsLocalShortage(cause) && !old->stopped()) {
    old->Stop();
    co_return Fail(ExplainShortage(cause));
  }
  const WriteFailure failure = recovery_.Classify(cause, *old);
  if (failure.verdict == WriteVerdict::kFinal) co_return Fail(cause);
  old->Stop();
  patience_.NoteFailure(cause);
  const auto blamed = co_await recovery_.Blame(failure, old.get());
  if (blamed && cause.code == Code::kDeadlineExceeded && old->SilentMember() != blamed) {
    file_.master->peers().NoteUnreachable(*blamed, env_.Now());
  }
  PICKET_CO_TRY(file_.Usable());
  if (cause.code == Code::kStaleVersion) {
    PICKET_LOG(env_, kInfo, "writing {}: chunk {} has left version {}, as after a snapshot; asking for a new grant",
               file_.options.path, ToHex(old->chunk().value), old->version().ToString());
  } else {
    PICKET_LOG(env_, kWarning, "writing {}: chunk {} at version {} broke at {} bytes acknowledged: {}",
               file_.options.path, ToHex(old->chunk().value), old->version().ToString(), old->acked(),
               cause.ToString());
  }
  const auto least = [&] { return acked_lost_ ? std::min(durable, old->acked()) : old->acked(); };
  const PipelineRecovery::Writer writer{[this] { return MayRecover(); },
                                        [&](proto::GrantRequest* request) { request->set_acked_length(least()); }};
  auto grant = co_await recovery_.Regrant(old.get(), cause, writer);
  // If clean members have less, the master has frozen the chunk, and refuses this too.
  if (!grant && grant.error().code == Code::kIntegrity && durable < least()) {
    acked_lost_ = true;
    grant = co_await recovery_.Regrant(old.get(), cause, writer);
  }
  if (!grant) {
    patience_.AllowAnother();
    co_return Fail(std::move(grant).error());
  }
  env_.Reached("writer_goes_on");
  co_return co_await OpenStream(grant->value_or(proto::WriteGrant()), least());
}

// The same version under a newly signed token. If it takes a new version, the stream stays broken for that cause.
Task<Status> WritableChunk::Refresh(Error cause) {
  const Mono end = patience_.Failed();
  // If it has expired again, the primary has not heard of the new key yet.
  if (patience_.failures() > 1) co_await patience_.BackOff(cause);
  PICKET_CO_TRY(file_.Usable());
  if (env_.Now() >= end) co_return Fail(cause);
  auto token = co_await RefreshToken(file_.master, stream_->grant().token(), end);
  PICKET_CO_TRY(file_.Usable());
  if (token) {
    stream_->Renew(std::move(*token));
    co_return rewind_();
  }
  if (!NeedsNewToken(token.error().code)) co_return Fail(std::move(token).error());
  stream_->Break(std::move(token).error());
  co_return Status();
}

Task<Status> WritableChunk::Seal(bool sync, bool close) {
  auto sealed = co_await ChunkStream::Seal(stream_, sync);
  PICKET_CO_TRY(file_.Usable());
  if (!sealed) {
    stream_->Break(std::move(sealed).error());
    co_return Status();
  }
  proto::CommitSealRequest request = stream_->CommitRequest(stream_->end(), *sealed, sync);
  if (request.length() == 0) request.set_drop_empty(true);
  Status committed = co_await file_.CommitSeal(std::move(request), close);
  if (!committed) {
    // The replicas are sealed, so the writer can go on only under a new grant.
    if (file_.Survives(committed.error())) stream_->Break(Error(Code::kSuperseded, "the master refused the seal"));
    if (file_.ended() || !NeedsNewToken(committed.error().code)) co_return committed;
    stream_->Break(std::move(committed).error());
    co_return Status();
  }
  patience_.Progressed();
  stream_->Leave();
  stream_ = nullptr;
  co_return Status();
}

}  // namespace picket
