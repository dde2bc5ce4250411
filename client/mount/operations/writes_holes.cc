// Writes: punching holes. Zeros replace what the file's chunks hold of the range, and the chunkservers free their
// space.
#include <algorithm>

#include "client/mount/operations/writes.h"

namespace picket::mount {

Task<Status> Writes::PunchHole(Caller caller, HandleRef handle, uint64_t begin, uint64_t end) {
  constexpr uint64_t kChunksPerPage = 256;
  if (!handle->flags.write) co_return Refuse(std::errc::bad_file_descriptor, "the file is not open for writing");
  const NodeRef node = handle->node.ref();
  handle->Authorize(&caller);
  // The master knows no chunks for buffered writes.
  PICKET_CO_TRY(co_await CommitForChange(node, /*close=*/false));
  PICKET_CO_TRY(co_await Admit(caller, node, /*for_pages=*/false));
  const std::shared_ptr<Session> session = node->active->session;
  session->SetTime(env_.WallNanos());
  if (node->owned) nodes_.Expire(*node);
  CloseIfIdle(node);
  end = std::min(end, session->length);
  const proto::FileStatus file = session->writer->status();
  const uint64_t chunk_size = file.chunk_size();
  while (begin < end) {
    const uint64_t first = begin / chunk_size;
    const auto count = static_cast<uint32_t>(std::min((end - 1) / chunk_size - first + 1, kChunksPerPage));
    const auto page = co_await session->client->ChunkPage("", first, count, &file);
    if (!page) co_return Fail(page.error());
    for (const proto::ChunkLocation& chunk : page->chunks()) {
      const uint64_t start = chunk.index() * chunk_size;
      const uint64_t held =
          session->writer->OpenLength(chunk.index()).value_or(chunk.sealed() ? chunk.length() : chunk_size);
      PICKET_CO_TRY(co_await WriteZeros(caller, handle, std::max(begin, start), std::min(end, start + held)));
      begin = start + chunk_size;
    }
    if (!page->more() || page->chunks().empty()) break;
  }
  co_return Status();
}

Task<Status> Writes::WriteZeros(Caller caller, HandleRef handle, uint64_t begin, uint64_t end) {
  while (begin < end) {
    // The close of another descriptor may have ended the session, and another client may then have cut the file.
    PICKET_CO_TRY(co_await Admit(caller, handle->node.ref(), /*for_pages=*/false));
    CloseIfIdle(handle->node.ref());
    end = std::min(end, handle->node->length());
    if (begin >= end) break;
    const uint64_t size = std::min(end - begin, Extents::kPacketBytes - begin % Extents::kPacketBytes);
    PICKET_CO_TRY(co_await Write(caller, handle, begin, Buffer::Zeros(size), {}));
    begin += size;
  }
  co_return Status();
}

}  // namespace picket::mount
