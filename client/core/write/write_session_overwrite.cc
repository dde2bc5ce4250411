// A WriteSession that goes back to bytes that it has written, as for a header that is known only at the end. The open
// chunk is sealed first. Each affected chunk is then opened, changed and sealed as by a RandomWriter.

#include "client/core/write/random_write_chunk.h"
#include "client/core/write/write_session.h"

namespace picket {

Task<Status> WriteSession::Overwrite(std::shared_ptr<WriteSession> self, std::vector<Rewrite> rewrites) {
  PICKET_CO_TRY(self->Usable());
  const std::string& path = self->file_.options.path;
  if (!self->file_.opened.created) co_return Fail(Code::kInvalidArgument, path + ": an append cannot overwrite bytes");
  for (const Rewrite& rewrite : rewrites) {
    if (rewrite.offset > self->written_ || rewrite.bytes.size() > self->written_ - rewrite.offset) {
      co_return Fail(Code::kInvalidArgument,
                     path + ": cannot overwrite beyond the " + std::to_string(self->written_) + " bytes written");
    }
  }
  for (const Rewrite& rewrite : rewrites) {
    for (size_t done = 0; done < rewrite.bytes.size();) {
      const uint64_t offset = rewrite.offset + done;
      const uint64_t in_chunk = offset % self->chunk_size_;
      const size_t size = std::min<uint64_t>(rewrite.bytes.size() - done, self->chunk_size_ - in_chunk);
      self->rewrites_[offset / self->chunk_size_].push_back({in_chunk, rewrite.bytes.Slice(done, size)});
      done += size;
    }
  }
  self->may_put_ = false;
  self->CutPartial();
  self->news_->NotifyAll();
  co_return co_await Await(self, [](const WriteSession& session, uint64_t) { return session.rewrites_.empty(); }, 0);
}

Task<Result<proto::ChunkLocation>> WriteSession::LocateWritten(uint64_t index) const {
  PICKET_CO_ASSIGN(found, co_await file_.Locate(index, 1, file_.options.patience));
  if (found.chunks_size() == 0 || found.chunks(0).index() != index) {
    co_return Fail(Code::kNotFound, file_.options.path + " no longer has its chunk " + std::to_string(index));
  }
  co_return found.chunks(0);
}

Task<Status> WriteSession::OverwriteChunk() {
  const uint64_t index = rewrites_.begin()->first;
  const std::vector<Rewrite> rewrites = rewrites_.begin()->second;
  PICKET_CO_ASSIGN(before, co_await LocateWritten(index));
  PICKET_CO_TRY(file_.Usable());

  const auto chunk = std::make_shared<RandomWriteChunk>(file_, index);
  rewriting_ = chunk;
  Status done = co_await chunk->Begin(before, /*waits_for_servers=*/true);
  for (const Rewrite& rewrite : rewrites) {
    if (done) done = co_await chunk->WriteAt(rewrite.offset, rewrite.bytes);
  }
  if (done) done = co_await chunk->Seal(/*close=*/false);
  chunk->Stop();
  if (!done) co_return done;

  if (index == index_) {  // the next write goes on in this chunk, which has a new version
    PICKET_CO_ASSIGN(after, co_await LocateWritten(index));
    reopen_ = after;
  }
  rewrites_.erase(index);
  news_->NotifyAll();
  co_return Status();
}

}  // namespace picket
