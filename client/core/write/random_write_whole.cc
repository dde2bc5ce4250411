// RandomWriteSession: the whole content of a small file in one PUT_CHUNK (docs/protocol/writes.md, "Small files").
#include <algorithm>
#include <utility>

#include "client/core/write/put_chunk.h"
#include "client/core/write/random_write_session.h"
#include "proto/streams.pb.h"

namespace picket {

Task<Status> RandomWriteSession::Whole(Buffer content, bool close) {
  const auto reserved = co_await Reservation();
  PICKET_CO_TRY(file_.Usable());
  if (reserved && content.size() <= PutLimit(*reserved)) {
    chunk_count_ = std::max<uint64_t>(chunk_count_, 1);
    auto put = puts_.Put({&*reserved, WholeChunk(content), true, file_.master->client()});
    PICKET_CO_ASSIGN(committed, co_await file_.PutAndCommit(std::move(put), &*reserved, content.size(), true, close));
    if (committed) {
      written_ = position_ = content.size();
      put_.emplace().set_chunk(reserved->token().chunk());
      put_->set_version(reserved->token().version());
      put_->set_length(content.size());
      co_return Status();
    }
  }
  PICKET_CO_TRY(co_await Write(0, std::move(content)));
  if (close) co_return co_await Finish();
  co_return co_await SyncAll();
}

Task<std::optional<proto::WriteGrant>> RandomWriteSession::Reservation() {
  if (file_.opened.created) co_return file_.opened.reserved;
  proto::FindStreamRequest request;
  file_.Sign(request.mutable_name());
  request.set_exact(true);
  request.set_reserve(true);
  request.set_preferred_host(file_.options.preferred_host);
  auto found =
      co_await file_.master->Read<proto::StreamState>(proto::FIND_STREAM, request, env_.Now() + file_.options.patience);
  // The ordinary way meets the same error, and explains it.
  if (!found || found->reserved().chain_size() == 0) co_return std::nullopt;
  co_return std::move(*found->mutable_reserved());
}

}  // namespace picket
