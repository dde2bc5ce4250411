#include "client/mount/operations/reads.h"

#include <algorithm>
#include <iterator>

#include "client/core/read/chunk_reader.h"
#include "client/core/session/local_shortage.h"
#include "client/mount/state/interruptible.h"
#include "common/base/block.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::mount {
namespace {

std::shared_ptr<PieceStream::Piece> PieceAhead(const Handle& handle, uint64_t offset) {
  return handle.ahead ? handle.ahead->Find(offset) : nullptr;
}

bool Covers(const std::vector<Extent>& extents, uint64_t begin, uint64_t end) {
  RangeSet covered;
  for (const Extent& extent : extents) covered.Add(extent.offset, extent.end());
  return !covered.empty() && covered.front() == std::pair(begin, end);
}

// MEND_CHUNK seals a chunk that has no replica left without a digest, and under a version that no server has.
bool WasGivenUp(const proto::ChunkLocation& chunk) {
  const auto is_current = [&chunk](const auto& replica) { return replica.version() >= chunk.version(); };
  return chunk.sealed() && chunk.length() > 0 && chunk.digest() == 0 && !chunk.has_coding() &&
         std::ranges::none_of(chunk.replicas(), is_current);
}

// Fails if waiting for the bytes [begin, end) is pointless.
Task<Status> CheckNotGivenUp(Client client, NodeRef node, uint64_t begin, uint64_t end) {
  const uint64_t chunk_size = node->status.chunk_size();
  if (begin >= end || chunk_size == 0) co_return Status();
  const auto file = co_await client->chunks()->Locate(FileView(node->status), begin / chunk_size);
  if (!file) co_return Status();
  for (const proto::ChunkLocation& chunk : file->chunks()) {
    if (chunk.index() * chunk_size >= end || !WasGivenUp(chunk)) continue;
    co_return Fail(Error(Code::kCorrupt, "chunk " + ToString(ChunkId(chunk.chunk())) + " was given up as lost")
                       .WithNextStep("replace the file, or delete it"));
  }
  co_return Status();
}

}  // namespace

Task<Status> Reads::CheckLock(HandleRef handle) {
  if (!handle->node->active->locks.empty()) (void)co_await fence_.Confirm(handle->node.ref());
  const auto has_ended = [&handle](const auto& entry) {
    const HeldLocks& held = entry.second;
    return held.handle == handle->id && !held.ranges.empty() && held.under && held.under->released;
  };
  if (fence_.volume_lost()) co_return Fail(fence_.volume_lost().value_or(Error()));
  if (!fence_.HasLostLock(handle->id) && std::ranges::none_of(handle->node->active->locks, has_ended))
    co_return Status();
  co_return Stale("the lock that was taken through this handle has been lost");
}

Task<Result<std::vector<Buffer>>> Reads::Read(Caller caller, HandleRef handle, uint64_t offset, size_t size) {
  const NodeRef& node = handle->node.ref();
  if (handle->flags.vanished) {
    if (!handle->flags.truncate && node->length() > 0) co_return Stale("the file has been deleted");
    co_return std::vector<Buffer>();
  }
  node->may_have_pages = true;
  for (int missing = 0;;) {
    std::ignore = fence_.Check(node);  // a writer that has failed must not hide the stored bytes
    auto pieces = co_await Attempt(handle, offset, size);
    PICKET_CO_TRY(co_await CheckLock(handle));
    if (pieces) {
      for (const Buffer& piece : *pieces) counters_.bytes_read += piece.size();
      co_return pieces;
    }
    const Error& error = pieces.error();
    const bool cut = error.code == Code::kNotFound && ++missing < kMaxMissingChunks;
    if (!cut && (!IsRetryable(error.code) || IsLocalShortage(error))) co_return FailOfNode(error);
    if (error.code == Code::kUnavailable) {
      const uint64_t end = std::min<uint64_t>(offset + size, node->length());
      PICKET_CO_TRY(co_await CheckNotGivenUp(attachment_.As(handle->user), node, offset, end));
    }
    if (!cut) {
      PICKET_LOG(env_, kWarning, "reading {}: {}; trying again", node->Describe(), error.ToString());
      ++counters_.retries;
      co_await env_.Sleep(kRetryDelay);
    }
    PICKET_CO_TRY(CheckWanted(caller));
    PICKET_CO_TRY(co_await revalidation_.Fetch(handle->user, node));
  }
}

Task<Result<std::vector<Buffer>>> Reads::Attempt(HandleRef handle, uint64_t offset, size_t size) {
  const NodeRef& node = handle->node.ref();
  const uint64_t wanted = offset + std::min<uint64_t>(size, UINT64_MAX - offset);
  if (wanted > node->length() && node->written_elsewhere()) {
    PICKET_CO_TRY(co_await revalidation_.Fetch(handle->user, node));
  }
  // Do not suspend until both the buffered bytes and the stored length have been read, or they might not match.
  const uint64_t end = std::min(wanted, node->length());
  if (offset >= end) co_return std::vector<Buffer>();
  const Session* session = node->session();
  if (session == nullptr) {
    StartReadAhead(*handle, offset, end);
    co_return co_await Stored(handle, offset, end);
  }
  handle->ahead.reset();
  // The writer is not flushed for this, because it may be waiting for the cluster.
  std::vector<Extent> buffered;
  if (!PICKET_MUTANT(mount_reads_unseen)) buffered = session->writer->Unseen(offset, end);
  std::ranges::move(session->Buffered(offset, end), std::back_inserter(buffered));
  const uint64_t stored_end = Covers(buffered, offset, end) ? offset : std::min(end, session->writer->ShownEnd());
  auto stored = co_await Stored(handle, offset, stored_end);
  if (!stored || (buffered.empty() && stored_end == end)) co_return stored;
  co_return std::vector{Overlay(env_, offset, end - offset, *stored, buffered)};
}

Task<Result<std::vector<Buffer>>> Reads::Stored(HandleRef handle, uint64_t begin, uint64_t end) {
  std::vector<Buffer> pieces;
  for (uint64_t at = begin; at < end; at += pieces.back().size()) {
    if (const auto piece = PieceAhead(*handle, at)) {
      if (!piece->bytes) handle->ahead->FetchNextChunk();
      while (!piece->bytes) co_await piece->arrived.Wait();
      if (!*piece->bytes) {
        handle->ahead.reset();
        // The lost block may lie in a part of the piece that nobody has asked for.
        if (piece->bytes->error().code != Code::kCorrupt) co_return Fail(piece->bytes->error());
      } else {
        handle->run.by_descriptor = (*piece->bytes)->by_descriptor;
        pieces.push_back((*piece->bytes)->data.Slice(at - piece->range.begin, std::min(end, piece->range.end) - at));
        continue;
      }
    }
    const uint64_t size = PieceStream::PieceEnd(at, end, handle->node->status.chunk_size()) - at;
    PICKET_CO_ASSIGN(bytes, co_await ReadPiece(handle->user, handle->node.ref(), at, size, 0));
    handle->run.by_descriptor = bytes.by_descriptor;
    pieces.push_back(PadHole(env_, std::move(bytes.data), size));
  }
  co_return pieces;
}

Task<Result<ChunkBytes>> Reads::ReadPiece(UserRef user, NodeRef node, uint64_t offset, uint64_t size, uint64_t lane) {
  const uint64_t index = offset / node->status.chunk_size();
  const uint64_t at = offset % node->status.chunk_size();
  uint64_t present = size;
  uint64_t locations_from = node->locations_from;
  if (const Session* session = node->session()) {
    locations_from = std::max(locations_from, session->writer->revision());
    if (const auto length = session->writer->ShownLength(index))
      present = std::min(size, *length - std::min(*length, at));
  }
  if (present == 0) co_return ChunkBytes();
  const FileView view(node->status);
  const std::shared_ptr<ChunkReader> chunks = attachment_.As(user)->chunks();
  if (!PICKET_MUTANT(mount_forgets_locations)) chunks->ForgetOlder(view, index, locations_from);
  co_return co_await ChunkReader::Read(chunks, view, index, at, present, 0, lane);
}

void Reads::StartReadAhead(Handle& handle, uint64_t begin, uint64_t end) {
  ReadRun& run = handle.run;
  const uint64_t changes = handle.node->content_changes;
  // The kernel sends several requests of a sequential reader at once, and skips the pages that it has.
  const bool buffered = changes == run.content_changes && PieceAhead(handle, begin) != nullptr;
  const bool sequential = buffered || begin == run.end;
  // A local replica that is read through a passed descriptor needs no read-ahead. Reading whole blocks on demand is as
  // cheap, and leaves them in the processor's cache.
  const bool direct = run.by_descriptor && end - begin >= kBlockSize;
  run = {.end = sequential ? std::max(run.end, end) : end,
         .bytes = sequential && !direct ? run.bytes + (end - begin) : 0,
         .content_changes = changes,
         .last_read = env_.Now()};
  if (!buffered) handle.ahead.reset();
  if (handle.ahead) handle.ahead->DropBefore(begin - std::min(begin, PieceStream::kPieceSize / 4));
  if (run.bytes < kMinRunBytes || end == handle.node->length()) return;
  PieceStream& stream = StreamOf(handle, begin);
  stream.set_end(handle.node->length());
  const uint64_t until = end + std::min(4 * run.bytes, PieceStream::kMaxWindow * PieceStream::kPieceSize);
  if (!stream.FetchTo(until) && DropIdleReadAhead()) stream.FetchTo(until);
}

PieceStream& Reads::StreamOf(Handle& handle, uint64_t begin) {
  if (handle.ahead) return *handle.ahead;
  auto fetch = [this, user = handle.user, node = handle.node.ref()](uint64_t offset, uint64_t size) {
    // The inode is the lane, so the whole file is read from the same servers, over connections that are up to speed.
    return ReadPiece(user, node, offset, size, node->key.first);
  };
  return handle.ahead.emplace(env_, PieceStream::Range{begin, begin}, handle.node->status.chunk_size(),
                              PieceStream::Budget{options_.max_read_ahead_bytes, &counters_.read_ahead_bytes},
                              std::move(fetch));
}

bool Reads::DropIdleReadAhead() {
  if (env_.Now() < next_sweep_) return false;
  next_sweep_ = env_.Now() + kIdleReadAhead;
  for (const auto& [id, handle] : handles_.all()) {
    if (env_.Now() - handle->run.last_read > kIdleReadAhead) handle->ahead.reset();
  }
  return true;
}

}  // namespace picket::mount
