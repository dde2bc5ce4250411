#include "client/mount/operations/holes.h"

#include <algorithm>

namespace picket::mount {

Task<Status> Holes::Punch(Caller caller, HandleRef handle, uint64_t begin, uint64_t end) {
  constexpr uint64_t kChunksPerPage = 256;
  if (!handle->flags.write) co_return Refuse(std::errc::bad_file_descriptor, "the file is not open for writing");
  const NodeRef node = handle->node.ref();
  handle->Authorize(&caller);
  // The master knows no chunks for buffered writes.
  PICKET_CO_TRY(co_await write_back_.On(caller, node, WriteEvent::kDataSync));
  PICKET_CO_TRY(co_await writes_.Admit(caller, node));
  const std::shared_ptr<Session> session = node->active->session;
  session->Touch(env_.WallNanos());
  write_back_.EndUnlessWritten(node);
  end = std::min(end, session->length);
  const proto::FileStatus file = session->writer->status();
  const uint64_t chunk_size = file.chunk_size();
  while (begin < end) {
    const uint64_t first = begin / chunk_size;
    const auto count = static_cast<uint32_t>(std::min((end - 1) / chunk_size - first + 1, kChunksPerPage));
    PICKET_CO_ASSIGN(page, co_await session->client->ChunkPage("", first, count, &file));
    for (const proto::ChunkLocation& chunk : page.chunks()) {
      const uint64_t start = chunk.index() * chunk_size;
      const uint64_t held =
          session->writer->OpenLength(chunk.index()).value_or(chunk.sealed() ? chunk.length() : chunk_size);
      PICKET_CO_TRY(co_await WriteZeros(caller, handle, std::max(begin, start), std::min(end, start + held)));
      begin = start + chunk_size;
    }
    if (!page.more() || page.chunks().empty()) break;
  }
  co_return Status();
}

Task<Status> Holes::WriteZeros(Caller caller, HandleRef handle, uint64_t begin, uint64_t end) {
  while (begin < end) {
    // The close of another descriptor may have ended the session, and another client may then have cut the file.
    PICKET_CO_TRY(co_await writes_.Admit(caller, handle->node.ref()));
    write_back_.EndUnlessWritten(handle->node.ref());
    end = std::min(end, handle->node->length());
    if (begin >= end) break;
    const uint64_t size = std::min(end - begin, Extents::kPacketBytes - begin % Extents::kPacketBytes);
    PICKET_CO_TRY(co_await writes_.Write(caller, handle, begin, Buffer::Zeros(size), {}));
    begin += size;
  }
  co_return Status();
}

// The gap before a write is stored as zeros, within its chunk.
void Holes::FillTo(const NodeRef& node, uint64_t end, uint64_t stored) {
  const Session& session = *node->session();
  const uint64_t chunk_size = session.writer->status().chunk_size();
  const uint64_t index = (end - 1) / chunk_size;
  const uint64_t start = index * chunk_size;
  const bool taken = start + std::max(stored, session.writer->GivenLength(index)) >= end;
  if (!taken && !session.Buffers(end - 1, start + chunk_size)) writes_.Accept(node, end - 1, Buffer::Zeros(1));
}

Task<Status> Holes::Fill(Caller caller, NodeRef node, uint64_t begin, uint64_t end) {
  while (begin < end) {
    PICKET_CO_TRY(co_await writes_.Admit(caller, node));
    const std::shared_ptr<Session> session = node->active->session;
    const proto::FileStatus file = session->writer->status();
    const uint64_t index = begin / file.chunk_size();
    const uint64_t until = std::min(end, (index + 1) * file.chunk_size());
    PICKET_CO_TRY(co_await writes_.AdmitWrite(caller, node, until - 1, 1));
    // Holding session_turn keeps the chunk from being sealed meanwhile, which would outdate the master's response.
    const auto turn = co_await node->active->session_turn.Lock();
    if (node->session() != session.get()) continue;
    const auto page = co_await session->client->ChunkPage("", index, 1, &file);
    if (!page) co_return FailOfNode(page.error());
    PICKET_CO_TRY(steps_.Judge(node, *session));
    const bool exists = !page->chunks().empty() && page->chunks(0).index() == index;
    FillTo(node, until, exists ? page->chunks(0).length() : 0);
    begin = until;
  }
  co_return Status();
}

Task<Status> Holes::Reserve(Caller caller, HandleRef handle, uint64_t begin, uint64_t end) {
  constexpr uint64_t kReservedChunksAtOnce = 256;
  const NodeRef& node = handle->node.ref();
  handle->has_written = true;
  while (begin < end) {
    PICKET_CO_TRY(co_await writes_.Admit(caller, node));
    write_back_.EndUnlessWritten(node);
    const Session* session = node->session();
    const uint64_t chunk_size = session->writer->status().chunk_size();
    if (session->room) begin = std::max(begin, std::min(end, session->room->dense_length()));
    if (begin == end) break;
    if (const uint64_t length = std::min(end, session->length); begin < length) {
      PICKET_CO_TRY(co_await Fill(caller, node, begin, length));
      begin = length;
      continue;
    }
    // Check the whole range first, so that none of it is reserved if it does not fit.
    const uint64_t last = std::min(end, (begin / chunk_size + kReservedChunksAtOnce) * chunk_size);
    PICKET_CO_TRY(co_await writes_.AdmitWrite(caller, node, begin, last - begin));
    if (node->length() > begin) continue;
    room_.Charge(node->active->session, {begin, last});
    while (begin < last) {
      begin = std::min(last, (begin / chunk_size + 1) * chunk_size);
      writes_.Accept(node, begin - 1, Buffer::Zeros(1));
    }
  }
  co_return Status();
}

}  // namespace picket::mount
