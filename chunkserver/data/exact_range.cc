#include "chunkserver/data/exact_range.h"

#include <utility>

#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket::cs {

Task<RpcReply> CutToExactRange(Env* env, const proto::ReadRequest* request, RpcReply reply) {
  const size_t size = reply.payload.size();
  proto::ReadResponse response;
  // Longer reads gain little, and are not worth verifying on the loop.
  if (size > 2 * kBlockSize || !response.ParseFromString(reply.body)) co_return reply;
  const uint64_t skip = request->offset() - response.offset();
  if (skip >= size || (skip == 0 && request->length() >= size)) co_return reply;

  Buffer blocks;
  if (const FileSlice* const slice = reply.payload.file()) {
    blocks = env->Allocate(size);
    if (slice->file->ReadCached(slice->offset, blocks.span()) != CacheRead::kDone) {
      const Result<size_t> read = co_await slice->file->ReadAt(slice->offset, blocks);
      if (read.value_or(0) < size) co_return reply;
    }
  } else {
    blocks = reply.payload.buffer();
  }
  // A copy, so that a queued response holds no more memory than it counts for.
  Buffer range = Buffer::Copy(blocks.view().substr(skip, request->length()));
  response.set_range_crc(Crc32c(range.view()));
  if (FirstBadPiece(0, blocks.view(), response.block_crcs()) && !PICKET_MUTANT(range_verified)) co_return reply;
  response.clear_block_crcs();
  response.set_offset(request->offset());
  reply.body = response.SerializeAsString();
  reply.payload = std::move(range);
  co_return reply;
}

}  // namespace picket::cs
