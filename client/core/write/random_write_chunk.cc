// RandomWriteChunk: begun, gone on with after a failure, sealed.
#include "client/core/write/random_write_chunk.h"

#include <algorithm>

#include "client/core/session/refresh_token.h"
#include "client/core/session/session_requests.h"
#include "client/core/write/write_failure.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {
namespace {

// How long one chunk's finding that a server is silent is trusted by the other open chunks.
constexpr Nanos kSilenceTrustedFor = 15s;
// A writer that waits for servers does not wait for full or broken disks beyond both of these.
constexpr Nanos kFailingDisksLimit = 20s;
constexpr int kFailingDisksAttempts = 8;

// A server of the old set that has not restarted since: it has all that was acknowledged, and the others have it of it.
bool AnyKeptRunning(const proto::WriteGrant& before, const proto::WriteGrant& now) {
  return std::ranges::any_of(now.chain(), [&](const proto::Hop& hop) {
    return std::ranges::any_of(before.chain(), [&](const proto::Hop& old) {
      return old.server() == hop.server() && old.incarnation() == hop.incarnation();
    });
  });
}

}  // namespace

Status RandomWriteFile::Usable() const {
  if (error) return Fail(*error);
  if (closed) return Fail(Code::kInvalidArgument, options.path + ": the writer is closed");
  return {};
}

// ---- beginning -------------------------------------------------------------------------------------

// `mutation` is for a new chunk: to a grant that was overtaken, the master has but one answer (standing_grant.h), so each
// attempt at that is a request of its own.
Task<Result<proto::WriteGrant>> RandomWriteChunk::AskForChunk(const proto::MutationId* mutation,
                                                              const std::optional<proto::ChunkLocation>* there,
                                                              std::vector<ServerId> avoided, Mono deadline) {
  if (*there) {
    proto::GrantRequest request = ReopenRequest(**there, "write at an offset");
    request.set_index(index_);
    file_.Sign(&request);
    co_return co_await file_.master->Mutate<proto::WriteGrant>(proto::GRANT, std::move(request), deadline);
  }
  proto::AddChunkRequest request = NewChunkRequest(index_, avoided);
  *request.mutable_mutation() = *mutation;
  file_.Sign(&request);
  co_return co_await file_.master->Read<proto::WriteGrant>(proto::ADD_CHUNK, request, deadline);
}

Task<Status> RandomWriteChunk::Begin(std::optional<proto::ChunkLocation> there) {
  const Mono begun = env_.Now();
  PlacementPatience placement;
  // One chunk, whatever it takes: an attempt that failed late may have made it.
  const auto mutation = co_await file_.master->NewMutation();
  while (true) {
    PICKET_CO_TRY(file_.Usable());
    const Mono asked = env_.Now();
    const auto avoided = file_.health.AllAvoided(asked);
    const Mono deadline = std::max(begun, file_.master->progressed()) + file_.options.patience;
    auto grant = co_await AskForChunk(&mutation.id(), &there, avoided, deadline);
    PICKET_CO_TRY(file_.Usable());
    if (grant) {
      sealed_length_ = acked_ = sent_end_ = there ? there->length() : 0;
      patience_.Progressed();
      co_return co_await OpenStream(std::move(*grant), acked_);
    }
    Error error = std::move(grant).error();
    const Mono end = patience_.Failed();
    if (error.code == Code::kNotEnoughReplicas) {
      // Better a server that failed lately than none.
      if (!avoided.empty()) {
        file_.health.Forgive();
        continue;
      }
      const bool waits = file_.waits_for_servers && error.detail != ErrorDetail::kClusterFull;
      if (!waits && placement.Exhausted(error, asked, env_.Now())) co_return Fail(std::move(error));
    } else if (error.server != 0 && !IsFenced(error.code)) {
      file_.health.Disappointed(ServerId(error.server), env_.Now());
    } else if (!NeedsNewToken(error.code) && !(file_.waits_for_servers && error.code == Code::kSafeMode)) {
      co_return Fail(std::move(error));
    }
    NoteFailure(error);
    PICKET_CO_TRY(MayRecover());
    if (env_.Now() >= end) co_return Fail(std::move(error));
    co_await patience_.BackOff(error);
  }
}

Task<Status> RandomWriteChunk::OpenStream(proto::WriteGrant grant, uint64_t acked) {
  const std::string chunk = ToHex(grant.token().chunk());
  if (grant.chain_size() == 0 || (grant.chunk_size() != 0 && grant.chunk_size() != file_.chunk_size())) {
    co_return Fail(Code::kInternal,
                   "the master's grant of chunk " + chunk + " has no replicas or another chunk size");
  }
  const uint64_t length = grant.length();
  if ((length < acked || length > sent_end_) && !PICKET_MUTANT(client_random_grant)) {
    co_return Fail(Code::kIntegrity, "chunk " + chunk + " goes on from " + std::to_string(length) + " bytes, but " +
                                         std::to_string(acked) + " were acknowledged and " +
                                         std::to_string(sent_end_) + " sent");
  }
  file_.NoteRevision(grant.revision());
  stream_ = std::make_shared<ChunkStream>(env_, std::move(grant), file_.options.sync, news_, file_.keeper->channels());
  granted_at_ = env_.Now();
  acked_ = length;
  sync_serial_ = 0;
  // All of the set have what was appended below L; overwrites they may have or not.
  sent_ = 0;
  tail_ = length;
  std::deque<Op> again;
  for (Op& op : ops_) {
    op.serial = 0;
    if (!op.overwrite && op.packet.end() <= length) continue;
    if (!op.overwrite && op.packet.offset < length) {
      auto rest = TailOf(op.packet, length);
      if (!rest) co_return Fail(std::move(rest).error());
      op.packet = std::move(*rest);
    }
    tail_ = std::max(tail_, op.packet.end());
    if (op.overwrite && PICKET_MUTANT(client_resend_overwrites)) continue;
    again.push_back(std::move(op));
  }
  ops_ = std::move(again);
  co_await ChunkStream::Connect(stream_, patience_.ProbeTimeout());
  co_return Status();
}

// ---- going on after a failure ----------------------------------------------------------------------

Task<Status> RandomWriteChunk::Refresh() {
  const auto stream = stream_;
  auto token = co_await recovery_.Refresh(stream, [this] { return file_.Usable(); });
  if (!token) co_return Fail(std::move(token).error());
  if (!*token) co_return Status();
  Absorb();
  stream->Renew(std::move(**token));
  sent_ = 0;
  sync_serial_ = 0;
  co_return Status();
}

std::optional<ServerId> RandomWriteChunk::SilentMember() const {
  for (const auto& [server, when] : file_.timed_out) {
    if (when <= granted_at_ || env_.Now() - when >= kSilenceTrustedFor) continue;
    const auto& chain = stream_->grant().chain();
    if (std::ranges::find(chain, server.value, &proto::Hop::server) != chain.end()) return server;
  }
  return std::nullopt;
}

void RandomWriteChunk::NoteFailure(const Error& cause) {
  if (patience_.failures() <= 1) disk_failure_.reset();
  if (!disk_failure_ && IsDiskFailure(cause.code)) disk_failure_.emplace(env_.Now(), cause);
}

Status RandomWriteChunk::MayRecover() const {
  if (file_.waits_for_servers && disk_failure_ && patience_.failures() > kFailingDisksAttempts &&
      env_.Now() - disk_failure_->first > kFailingDisksLimit) {
    return Fail(disk_failure_->second);
  }
  return file_.Usable();
}

Task<Status> RandomWriteChunk::Recover() {
  if (stream_->expired()) co_return co_await Refresh();
  const auto old = stream_;
  const Error cause = *old->broken();
  const WriteFailure failure = recovery_.Classify(cause, old->grant());
  if (failure.verdict == WriteVerdict::kFinal) co_return Fail(cause);
  old->Stop();
  NoteFailure(cause);
  const auto blamed = co_await recovery_.Blame(failure, old->grant().chain(0));
  if (blamed && cause.code == Code::kDeadlineExceeded && SilentMember() != blamed) file_.timed_out[*blamed] = env_.Now();
  const auto& token = old->grant().token();
  PICKET_LOG(env_, kWarning, "writing {}: chunk {} at version {} broke with {} packets not acknowledged: {}",
             file_.options.path, ToHex(token.chunk()), Version(token.version()).ToString(), ops_.size(), cause.ToString());
  PipelineRecovery::Writer writer{[this] { return MayRecover(); }, [this](proto::GrantRequest* request) {
                                    request->set_acked_length(acked_);
                                    file_.Sign(request);
                                  }};
  auto grant = co_await recovery_.Regrant(old->grant(), cause, std::move(writer));
  if (!grant) co_return Fail(std::move(grant).error());
  if (replaced_ && !AnyKeptRunning(old->grant(), **grant) && !PICKET_MUTANT(sync_vouched)) {
    doubt_ = Error(Code::kIoError, "chunk " + ToHex(token.chunk()) +
                                       ": every server that had what was replaced since the last sync has restarted, "
                                       "and may have lost it with its power")
                 .WithNextStep("open the file again, and write it once more");
  }
  co_return co_await OpenStream(std::move(**grant), acked_);
}

// ---- the end ---------------------------------------------------------------------------------------

Task<Status> RandomWriteChunk::Seal(bool close) {
  while (stream_) {
    PICKET_CO_TRY(co_await Drive([](const RandomWriteChunk& s) { return s.Flushed(); }));
    PICKET_CO_TRY(co_await SealAndCommit(close));
  }
  co_return Status();
}

Task<Result<proto::CommitSealResponse>> RandomWriteFile::CommitSeal(proto::CommitSealRequest request, bool close, Mono now) {
  Sign(&request);
  request.set_close(close);
  if (close) request.set_mtime_ns(mtime_ns);
  finishing = close;
  auto committed =
      co_await master->Mutate<proto::CommitSealResponse>(proto::COMMIT_SEAL, std::move(request), now + options.patience);
  finishing = false;
  co_return committed;
}

// Leaves no stream behind, or a broken one.
Task<Status> RandomWriteChunk::SealAndCommit(bool close) {
  const auto stream = stream_;
  // A sync that is asked for later reaches only chunks that are open.
  const bool sync = file_.options.sync || !close;
  if (sync && doubt_) co_return Fail(*doubt_);
  auto sealed = co_await ChunkStream::Seal(stream, sync);
  PICKET_CO_TRY(file_.Usable());
  if (!sealed) {
    stream->Break(std::move(sealed).error());
    co_return Status();
  }
  proto::CommitSealRequest request = SealedRequest(stream->grant(), stream->end(), *sealed, sync);
  auto committed = co_await file_.CommitSeal(std::move(request), close, env_.Now());
  PICKET_CO_TRY(file_.Usable());
  if (!committed) {
    if (!NeedsNewToken(committed.error().code)) co_return Fail(std::move(committed).error());
    stream->Break(std::move(committed).error());
    co_return Status();
  }
  patience_.Progressed();
  file_.NoteRevision(committed->revision());
  stream->Leave();
  stream_.reset();
  if (close) file_.closed = std::move(*committed->mutable_status());
  co_return Status();
}

}  // namespace picket
