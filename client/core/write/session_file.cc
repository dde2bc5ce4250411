#include "client/core/write/session_file.h"

#include <utility>

#include "client/core/session/session_requests.h"
#include "client/core/write/put_chunk.h"
#include "client/core/write/write_failure.h"
#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {
namespace {

Task<> LoseLease(SessionFile* file, std::weak_ptr<void> owner) {
  const auto alive = owner.lock();
  // A session that the closing request has just ended is not known any more either.
  if (!alive || file->ended() || file->finishing) co_return;
  Error lost = co_await file->Explained(Error(Code::kStaleGeneration, "the write lease was lost"));
  if (!file->finishing) file->GiveUp(std::move(lost));
}

}  // namespace

OpenedSession OpenedSession::Of(proto::CreateResponse created) {
  OpenedSession opened;
  opened.status = std::move(*created.mutable_status());
  opened.generation = created.generation();
  opened.soft_limit_ms = created.soft_limit_ms();
  opened.live_servers = created.live_servers();
  opened.created = true;
  opened.revision = created.revision();
  if (created.has_room()) opened.room = std::move(*created.mutable_room());
  if (created.has_name_state()) opened.name_state = created.name_state();
  if (created.has_reserved() && created.reserved().chain_size() > 0) {
    opened.reserved = std::move(*created.mutable_reserved());
  }
  return opened;
}

OpenedSession OpenedSession::Of(proto::OpenResponse response) {
  OpenedSession opened;
  opened.status = std::move(*response.mutable_status());
  opened.generation = response.generation();
  opened.soft_limit_ms = response.soft_limit_ms();
  opened.live_servers = response.live_servers();
  opened.revision = response.revision();
  if (response.has_room()) opened.room = std::move(*response.mutable_room());
  if (response.has_last_chunk()) opened.last_chunk = std::move(*response.mutable_last_chunk());
  return opened;
}

Status SessionFile::Usable() const {
  if (error) return Fail(*error);
  if (closed) return Fail(Code::kInvalidArgument, options.path + ": the writer is closed");
  return {};
}

bool SessionFile::Survives(const Error& cause) const {
  return options.resumable && !ended() && MayPass(cause) && !PICKET_MUTANT(writer_survives_refusal);
}

void SessionFile::StartRenewing(std::weak_ptr<void> owner) {
  auto lost = [executor = &env, this, owner = std::move(owner)] { executor->Spawn(LoseLease(this, owner)); };
  keeper->Add(master, inode(), generation(), std::chrono::milliseconds(opened.soft_limit_ms), std::move(lost));
}

void SessionFile::GiveUp(Error cause) {
  if (ended()) return;
  if (LosesSession(cause.code)) StopRenewing();
  cause.message = options.path + ": " + cause.message;
  error = std::move(cause);
  on_error();
}

void SessionFile::Detach() {
  if (closed) return;
  StopRenewing();  // after a failure too: nobody is left who could end the session
  GiveUp(Error(Code::kInvalidArgument, "the writer was abandoned"));
}

Task<Error> SessionFile::Explained(Error cause) const {
  if (error || !LosesSession(cause.code)) co_return cause;
  co_return co_await ExplainLoss(&env, master, inode(), generation(), std::move(cause), loss_text);
}

Task<Result<proto::GetFileResponse>> SessionFile::Locate(uint64_t index, uint32_t limit, Nanos timeout) const {
  proto::GetFileRequest request;
  request.set_inode(inode().value);
  request.set_first_index(index);
  request.set_limit(limit);
  co_return co_await master->Read<proto::GetFileResponse>(proto::GET_FILE, request, env.Now() + timeout);
}

Task<Status> SessionFile::CommitSeal(proto::CommitSealRequest request, bool close) {
  Sign(&request);
  request.set_close(close);
  if (close) request.set_mtime_ns(mtime_ns);
  if (close && attributes) *request.mutable_closing() = *attributes;
  if (close && content_tag) *request.mutable_content_tag() = *content_tag;
  if (close && replace) *request.mutable_replace() = *replace;
  finishing = close;
  const Mono deadline = env.Now() + options.patience;
  auto committed = co_await master->Mutate<proto::CommitSealResponse>(proto::COMMIT_SEAL, std::move(request), deadline)
                       .OnBehalfOf(closer.get());
  finishing = false;
  PICKET_CO_TRY(Usable());
  if (!committed) co_return Fail(std::move(committed).error());
  NoteRevision(committed->revision());
  sealed_length = std::max(sealed_length, committed->status().length());
  if (close) {
    closed = std::move(*committed->mutable_status());
    outcome = committed->outcome();
    StopRenewing();
  }
  co_return Status();
}

Task<Result<bool>> SessionFile::PutAndCommit(Task<Result<proto::SealResponse>> put, const proto::WriteGrant* reserved,
                                             uint64_t length, bool sync, bool close) {
  const auto sealed = co_await std::move(put);
  PICKET_CO_TRY(Usable());
  if (!sealed) {
    env.Reached("put_failed");
    PICKET_LOG(env, kInfo, "writing {}: it was not put whole, and goes on in a chunk of its own: {}", options.path,
               sealed.error().ToString());
    if (const ServerId failed = FailedMember(sealed.error())) excluded.Add(failed, env.Now());
    co_return false;
  }
  Status committed = co_await CommitSeal(SealedRequest(*reserved, length, *sealed, sync), close);
  if (!committed) {
    if (ended() || !NeedsNewToken(committed.error().code)) co_return Fail(std::move(committed).error());
    env.Reached("put_not_committed");
    co_return false;
  }
  TraceAcknowledged(&env, *reserved, length);
  co_return true;
}

Task<Result<proto::FileStatus>> SessionFile::SendClose(int64_t mtime, Nanos timeout) {
  proto::CloseRequest request;
  Sign(&request);
  request.set_mtime_ns(mtime);
  if (attributes) *request.mutable_closing() = *attributes;
  if (content_tag) *request.mutable_content_tag() = *content_tag;
  if (replace) *request.mutable_replace() = *replace;
  finishing = true;
  auto response = co_await master->Mutate<proto::CloseResponse>(proto::CLOSE, std::move(request), env.Now() + timeout)
                      .OnBehalfOf(closer.get());
  finishing = false;
  if (!response) co_return Fail(std::move(response).error());
  NoteRevision(response->revision());
  outcome = response->outcome();
  StopRenewing();
  co_return std::move(*response->mutable_status());
}

Task<Status> SessionFile::Close() {
  auto status = co_await SendClose(mtime_ns, options.patience);
  PICKET_CO_TRY(Usable());
  if (!status) co_return Fail(std::move(status).error());
  closed = std::move(*status);
  co_return Status();
}

Task<> SessionFile::ReleaseUnused(Code failure) {
  constexpr Nanos kTimeout = 3s;  // the failure may be that no master answers
  // These reject a grant, whose chunk is open then. Only a lease recovery can close such a file.
  const bool granted = failure == Code::kIntegrity || failure == Code::kInternal;
  if (ended() || opened.created || granted || LosesSession(failure)) co_return;
  (void)co_await SendClose(opened.status.mtime_ns(), kTimeout);
}

Task<bool> SessionFile::RecoverAfterDamage(Code failure) const {
  constexpr Nanos kTimeout = 20s;
  const bool damaged = failure == Code::kIntegrity || failure == Code::kCorrupt;
  if (ended() || !damaged || PICKET_MUTANT(writer_recovers_damage)) co_return false;
  const Mono deadline = env.Now() + kTimeout;
  proto::ShowLeaseRequest show;
  show.set_path(PathAt(inode().value));
  const auto shown = co_await master->Read<proto::ShowLeaseResponse>(proto::SHOW_LEASE, show, deadline);
  if (!shown || shown->lease().generation() != generation().value || shown->lease().lock()) co_return false;
  StopRenewing();
  proto::RecoverLeaseRequest request;
  request.set_path(show.path());
  request.set_wait(true);
  const auto recovered =
      co_await master->Mutate<proto::RecoverLeaseResponse>(proto::RECOVER_LEASE, std::move(request), deadline);
  co_return recovered && recovered->closed();
}

}  // namespace picket
