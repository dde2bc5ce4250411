// ChunkReader: reads through a descriptor of a replica on this machine.
#include "client/core/read/chunk_reader.h"
#include "common/env/compute.h"

namespace picket {

std::shared_ptr<const LocalReplica> ChunkReader::LocalReplicaOf(FileView file, uint64_t index) {
  if (shared_->descriptors.size() == 0) return nullptr;
  const std::optional<ChunkPlace> place = cache_.Find(user_, file, index);
  return place ? shared_->descriptors.Find(user_, *place) : nullptr;
}

Task<std::optional<ChunkBytes>> ChunkReader::ReadLocally(std::shared_ptr<const LocalReplica> replica, ChunkId chunk,
                                                         uint64_t offset, uint64_t size) {
  const Buffer blocks = env_.Allocate(replica->BlockBytes(offset, size));
  auto read = [replica, offset, size, blocks] { return replica->Read(offset, size, blocks); };
  auto data = co_await Computed(&env_, blocks.size(), std::move(read));
  if (!data) {
    if (data.error() == LocalReplica::Failure::kUnusable) env_.Reached("descriptor_unusable");
    shared_->descriptors.NoteFailure(user_, chunk, data.error());
    co_return std::nullopt;
  }
  env_.Reached("read_by_descriptor");
  ChunkBytes bytes{.data = std::move(*data),
                   .readable = replica->length,
                   .sealed = true,
                   .from = replica->server,
                   .by_descriptor = true};
  if (offset % kBlockSize == 0) {
    const auto crcs = std::span(replica->block_crcs).subspan(offset / kBlockSize, size / kBlockSize);
    bytes.crcs.assign(crcs.begin(), crcs.end());
  }
  co_return bytes;
}

}  // namespace picket
