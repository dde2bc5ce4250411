// A WriteSession's sync that reaches back to chunks that were sealed without one. Each is reopened and sealed again
// with a sync. The new version leaves out a replica that cannot be reached, so only durable replicas count afterwards.
#include "client/core/session/session_requests.h"
#include "client/core/write/write_failure.h"
#include "client/core/write/write_session.h"

namespace picket {

Task<Result<std::optional<proto::ChunkLocation>>> WriteSession::ChunkFrom(uint64_t index) {
  proto::GetFileRequest request;
  request.set_inode(opened_.status.inode());
  request.set_first_index(index);
  request.set_limit(1);
  auto file = co_await master_->Read<proto::GetFileResponse>(proto::GET_FILE, request, env_.Now() + options_.patience);
  if (!file) co_return Fail(std::move(file).error());
  if (file->chunks().empty()) co_return std::nullopt;
  co_return std::move(*file->mutable_chunks(0));
}

Task<Status> WriteSession::SealAgain(proto::ChunkLocation chunk) {
  for (;;) {
    proto::GrantRequest request = ReopenRequest(chunk, "sync");
    for (const ServerId server : health_.AllAvoided(env_.Now())) request.add_failed_servers(server.value);
    const bool avoids = request.failed_servers_size() > 0;
    Sign(&request);
    auto grant =
        co_await master_->Mutate<proto::WriteGrant>(proto::GRANT, std::move(request), env_.Now() + options_.patience);
    PICKET_CO_TRY(Running());
    Error error;
    if (!grant) {
      error = std::move(grant).error();
      const bool too_few = error.code == Code::kNotEnoughReplicas;
      if (!too_few && !NeedsNewToken(error.code) && error.code != Code::kSafeMode) co_return Fail(std::move(error));
      if (too_few && avoids) health_.Forgive();  // better a server that failed lately than none
    } else if (grant->chain_size() == 0 || grant->length() != chunk.length()) {
      co_return Fail(Code::kIntegrity, "chunk " + ToHex(chunk.chunk()) + " was sealed at " + std::to_string(chunk.length()) +
                                           " bytes, and is reopened at " + std::to_string(grant->length()));
    } else {
      const auto stream = std::make_shared<ChunkStream>(env_, *grant, true, news_, keeper_->channels());
      co_await ChunkStream::Connect(stream, patience_.ProbeTimeout());
      Result<proto::SealResponse> sealed = Fail(stream->broken().value_or(Error()));
      if (!stream->broken()) sealed = co_await ChunkStream::Seal(stream, true);
      PICKET_CO_TRY(Running());
      if (sealed) {
        stream->Leave();
        auto committed = co_await Commit(*grant, chunk.length(), std::move(*sealed), true, false);
        if (committed) co_return Status();
        error = std::move(committed).error();
      } else {
        error = std::move(sealed).error();
      }
      const WriteFailure failure = recovery_.Classify(error, stream->grant());
      if (failure.verdict == WriteVerdict::kFinal) co_return Fail(std::move(error));
      co_await recovery_.Blame(failure, grant->chain(0));
      recovery_.Granted();  // health_ names the server from here on
    }
    if (env_.Now() >= patience_.Failed()) co_return Fail(patience_.GivenUp(std::move(error)));
    if (patience_.failures() > 1) co_await patience_.BackOff(error);
  }
}

Task<Status> WriteSession::SyncSealed() {
  auto chunk = co_await ChunkFrom(unsynced_from_);
  if (!chunk) co_return Fail(std::move(chunk).error());
  const uint64_t index = *chunk ? (*chunk)->index() : unsynced_to_;
  if (index < unsynced_to_) PICKET_CO_TRY(co_await SealAgain(std::move(**chunk)));
  patience_.Progressed();
  unsynced_from_ = index + 1;
  if (!HasUnsynced()) {
    synced_ = std::max(synced_, told_);
    news_->NotifyAll();
  }
  co_return Status();
}

}  // namespace picket
