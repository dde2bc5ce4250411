// A WriteSession's sync that reaches back to chunks that were sealed without one. Each is reopened and sealed again
// with a sync. The new version leaves out a replica that cannot be reached, so only durable replicas count afterwards.
#include "client/core/session/session_requests.h"
#include "client/core/write/write_session.h"

namespace picket {

Task<Result<std::optional<proto::ChunkLocation>>> WriteSession::ChunkFrom(uint64_t index) {
  proto::GetFileRequest request;
  request.set_inode(file_.opened.status.inode());
  request.set_first_index(index);
  request.set_limit(1);
  const Mono deadline = env_.Now() + file_.options.patience;
  auto file = co_await file_.master->Read<proto::GetFileResponse>(proto::GET_FILE, request, deadline);
  if (!file) co_return Fail(std::move(file).error());
  if (file->chunks().empty()) co_return std::nullopt;
  co_return std::move(*file->mutable_chunks(0));
}

Task<Status> WriteSession::SealAgain(proto::ChunkLocation chunk) {
  WritableChunk again(file_, news_, [] { return Status(); });
  WantedChunk wanted{.reopen = ReopenRequest(chunk, "sync"), .waits_out_safe_mode = true, .waits_for_servers = true};
  PICKET_CO_TRY(co_await again.Begin(std::move(wanted)));
  while (again.stream()) {
    PICKET_CO_TRY(co_await (again.stream()->broken() ? again.Recover() : again.Seal(/*sync=*/true, /*close=*/false)));
  }
  co_return Status();
}

Task<Status> WriteSession::SyncSealed() {
  auto chunk = co_await ChunkFrom(unsynced_from_);
  if (!chunk) co_return Fail(std::move(chunk).error());
  const uint64_t index = *chunk ? (*chunk)->index() : unsynced_to_;
  if (index < unsynced_to_) PICKET_CO_TRY(co_await SealAgain(std::move(**chunk)));
  unsynced_from_ = index + 1;
  if (!HasUnsynced()) {
    synced_ = std::max(synced_, told_);
    news_->NotifyAll();
  }
  co_return Status();
}

}  // namespace picket
