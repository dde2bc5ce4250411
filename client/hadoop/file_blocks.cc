#include "client/hadoop/file_blocks.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/core/read/chunk_reader.h"
#include "client/hadoop/java_exception.h"
#include "client/hadoop/operations.h"

namespace picket::hadoop_rules {
namespace {

// Returns the index up to which the file's chunks are known now.
uint64_t TakeChunks(proto::GetFileResponse* page, FileBlocks* blocks) {
  uint64_t known = UINT64_MAX;
  for (proto::ChunkLocation& chunk : *page->mutable_chunks()) {
    const uint64_t index = chunk.index();
    if (page->more()) known = index + 1;
    blocks->chunks[index] = std::move(chunk);
  }
  return known;
}

}  // namespace

uint64_t FileBlocks::LengthOf(uint64_t index) const {
  const uint64_t length = ShownLength(status);
  return std::min(status.chunk_size(), length - std::min(length, OffsetOf(index)));
}

const proto::ChunkLocation* FileBlocks::ChunkAt(uint64_t index) const {
  const auto found = chunks.find(index);
  return found == chunks.end() ? nullptr : &found->second;
}

Task<Status> LocateBlocks(Actor& actor, std::string path, uint64_t offset, uint64_t length, FileBlocks* blocks,
                          uint64_t min_blocks) {
  ChunkReader& reader = *actor.fs.chunks();
  auto page = co_await reader.Locate(path, 0, ChunkReader::kLocatePage);
  if (!page) co_return AsFileRequest(Fail(std::move(page).error()), path);
  blocks->status.Swap(page->mutable_status());
  blocks->revision = page->revision();
  const proto::FileStatus& status = blocks->status;
  const FileView file(status);
  const uint64_t size = status.chunk_size();
  if (size == 0) co_return Fail(Code::kInternal, path + ": the master gave a chunk size of 0 bytes");
  uint64_t known = TakeChunks(&*page, blocks);

  blocks->count = (status.length() + size - 1) / size;
  if (status.open() && status.chunk_count() >= std::max<uint64_t>(blocks->count, 1)) {
    const uint64_t last = status.chunk_count() - 1;
    if (last >= known) {
      PICKET_CO_ASSIGN(tail, co_await reader.Locate(file, last, 1));
      TakeChunks(&tail, blocks);
    }
    // If it was sealed after the status was read, its length must still be asked for.
    const proto::ChunkLocation* chunk = blocks->ChunkAt(last);
    blocks->last_open =
        chunk != nullptr && (!chunk->sealed() || blocks->OffsetOf(last) + chunk->length() > status.length());
    if (blocks->last_open) blocks->count = last + 1;
  }

  const uint64_t range_end = offset + std::min(length, UINT64_MAX - offset);
  blocks->first = std::min(offset / size, blocks->count);
  blocks->end = length == 0 ? blocks->first : std::min(std::max((range_end - 1) / size + 1, min_blocks), blocks->count);
  if (offset >= status.length() && !blocks->last_open) blocks->end = blocks->first;
  if (blocks->end - blocks->first > FileBlocks::kMaxBlocks) {
    co_return Fail(
        Error(Code::kUnsupported, fmt::format("the range has {} blocks of '{}'; the limit of one request is {}",
                                              blocks->end - blocks->first, path, FileBlocks::kMaxBlocks))
            .WithNextStep("ask for a part of the file, or write it with a larger block size"));
  }
  for (known = std::max(known, blocks->first); known < blocks->end;) {
    page = co_await reader.Locate(file, known, static_cast<uint32_t>(blocks->end - known));
    if (!page) co_return Fail(std::move(page).error());
    known = TakeChunks(&*page, blocks);
  }
  co_return Status();
}

bool IsListedWithoutBlocks(const Error& error) {
  return IsAbsent(error) || error.code == Code::kPermissionDenied || error.detail == ErrorDetail::kSpecialFile;
}

}  // namespace picket::hadoop_rules
