// A WriteSession's sync that reaches back to chunks that were sealed without one. Each is reopened and sealed again
// with a sync. The new version leaves out a replica that cannot be reached, so only durable replicas count afterwards.
#include "client/core/session/session_requests.h"
#include "client/core/write/write_session.h"

namespace picket {

Task<Status> WriteSession::SealAgain(proto::ChunkLocation chunk) {
  WritableChunk again(file_, news_, [] { return Status(); });
  WantedChunk wanted{.reopen = ReopenRequest(chunk, "sync"), .waits_out_safe_mode = true, .waits_for_servers = true};
  PICKET_CO_TRY(co_await again.Begin(std::move(wanted)));
  while (again.stream()) {
    if (again.stream()->broken()) {
      PICKET_CO_TRY(co_await again.Recover());
    } else {
      PICKET_CO_TRY(co_await again.Seal(/*sync=*/true, /*close=*/false));
    }
  }
  co_return Status();
}

Task<Status> WriteSession::SyncSealed() {
  auto next = co_await file_.Locate(unsynced_from_, 1, file_.options.patience);  // skips holes
  if (!next) co_return Fail(std::move(next).error());
  const uint64_t index = next->chunks().empty() ? unsynced_to_ : next->chunks(0).index();
  if (index < unsynced_to_) PICKET_CO_TRY(co_await SealAgain(next->chunks(0)));
  unsynced_from_ = index + 1;
  if (!HasUnsynced()) {
    synced_ = std::max(synced_, told_);
    news_->NotifyAll();
  }
  co_return Status();
}

}  // namespace picket
