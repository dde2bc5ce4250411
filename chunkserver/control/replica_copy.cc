#include "chunkserver/control/replica_copy.h"

#include "chunkserver/data/mutation.h"
#include "chunkserver/fence/blame.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"
#include "common/env/compute.h"
#include "common/rpc/hop.h"
#include "proto/data.pb.h"

namespace picket::cs {
namespace {

Error SourceFailed(Error e, const proto::Hop& source) {
  e.server = source.server();
  e.message = "source " + ToHex(source.server()) + ": " + e.message;
  return e;
}

// The order's bytes from `at`, a block boundary, to `end`, at most one frame of them, verified; the CRC of
// each block.
struct Fetched {
  Buffer bytes;
  std::vector<uint32_t> crcs;
};
Task<Result<Fetched>> Fetch(Env* env, Channel* channel, ChunkId chunk, const proto::ReconcileSet* set, uint64_t at,
                            uint64_t end, Nanos left, ProgressReport progress, Prefetcher::Piece known) {
  if (left <= 0ns) co_return Fail(Code::kDeadlineExceeded, "no time is left to fill the replica");
  const uint64_t size = end - at;
  proto::ReadReplicaRequest request;
  request.set_chunk(chunk.value);
  request.set_version(set->source_version());
  request.set_offset(at);
  request.set_length(static_cast<uint32_t>(size));
  // Equal CRCs would not do: blocks that end with their own CRC32C all have the same one.
  if (known.bytes.size() == size) request.set_known_sha256(known.sha256);
  auto reply = co_await channel->Call(proto::READ_REPLICA, request.SerializeAsString(), Payload(), left, progress);
  if (!reply) co_return Fail(SourceFailed(std::move(reply).error(), set->source()));
  Fetched out;
  proto::ReadReplicaResponse response;
  out.bytes = response.ParseFromString(reply->body) && response.unchanged() ? known.bytes : reply->payload.buffer();
  if (out.bytes.size() != size) {
    co_return Fail(
        SourceFailed(Error(Code::kShort, "the replica ends before " + std::to_string(at + size)), set->source()));
  }
  const uint32_t* const ordered = set->block_crcs().data() + at / kBlockSize;
  out.crcs.assign(ordered, ordered + BlocksIn(size));
  const std::vector<uint32_t> actual = co_await ComputePieceCrcs(env, at, out.bytes);
  if (const auto bad = FirstBadPiece(at, actual, out.crcs); bad && !PICKET_MUTANT(verify_fill)) {
    co_return Fail(SourceFailed(
        Error(Code::kCorrupt, "the bytes at " + std::to_string(*bad) + " are not those of the order"), set->source()));
  }
  co_return out;
}

// Where the run of blocks that differ, beginning at `at`, ends: at most one frame further.
uint64_t DifferenceEnd(const ReplicaFile& file, const std::vector<uint32_t>& crcs, uint64_t at, uint64_t length) {
  const uint64_t limit = std::min(at + kMaxFramePayload, length);
  uint64_t end = at + kBlockSize;
  while (end < limit) {
    const uint64_t next = end + kBlockSize;
    if (next <= std::min(limit, file.length()) && file.BlockCrc(end / kBlockSize) == crcs[end / kBlockSize]) break;
    end = next;
  }
  return std::min(end, limit);
}

// Puts blocks at `at`: what lies below the replica's end is replaced, the rest is appended.
Task<Status> Put(std::shared_ptr<ReplicaFile> file, uint64_t at, Fetched blocks) {
  const uint64_t size = blocks.bytes.size();
  const uint64_t own = std::min(file->length() - at, size);
  uint64_t replaced = own;
  if (own < size && own % kBlockSize != 0) {
    // The replica's partial last block, mostly the beginning of the whole one.
    const uint64_t last = own / kBlockSize * kBlockSize;
    const uint32_t crc = Crc32c(blocks.bytes.data() + last, own - last);
    if (crc == file->BlockCrc((at + last) / kBlockSize)) replaced = last;
    blocks.crcs[last / kBlockSize] = crc;
  }
  if (replaced > 0) {
    std::vector<uint32_t> crcs(blocks.crcs.begin(), blocks.crcs.begin() + static_cast<ptrdiff_t>(BlocksIn(replaced)));
    PICKET_CO_TRY(co_await file->Overwrite(at, blocks.bytes.Slice(0, replaced), std::move(crcs)));
  }
  if (own == size) co_return Status();
  // Of a block that was begun, Append goes on with the CRC of what is there.
  blocks.crcs.erase(blocks.crcs.begin(), blocks.crcs.begin() + static_cast<ptrdiff_t>(own / kBlockSize));
  co_return co_await file->Append(blocks.bytes.Slice(own, size - own), std::move(blocks.crcs), true);
}

}  // namespace

Status CheckSet(ChunkId chunk, const proto::ReconcileSet& set, uint64_t chunk_size) {
  if (set.length() <= chunk_size && static_cast<uint64_t>(set.block_crcs_size()) == BlocksIn(set.length())) return {};
  return Fail(Code::kInvalidArgument, "chunk " + ToString(chunk) + ": " + std::to_string(set.block_crcs_size()) +
                                          " block checksums for " + std::to_string(set.length()) + " bytes");
}

Task<Status> MakeEqual(Env* env, ChannelPool* channels, ServerId self, std::shared_ptr<ReplicaFile> file,
                       proto::ReconcileSet set, Deadline deadline, std::vector<Prefetcher::Piece> prefetched) {
  const ChunkId chunk = file->slot().chunk;
  const std::vector<uint32_t> crcs(set.block_crcs().begin(), set.block_crcs().end());
  auto equal = co_await file->EqualPrefix(set.length(), crcs);
  if (!equal) co_return Fail(equal.error());
  if (*equal == set.length()) co_return Status();
  if (set.source().server() == self.value) {
    co_return Fail(Error(Code::kShort, "chunk " + ToString(chunk) + ": named as the source, this replica has " +
                                           std::to_string(*equal) + " of the " + std::to_string(set.length()) +
                                           " bytes")
                       .WithTokens(set.length(), *equal)
                       .WithNextStep("choose another source"));
  }
  env->Reached("replica_filled");
  auto channel = channels->Get(EndpointOf(set.source()));
  for (uint64_t at = *equal; at < set.length();) {
    // Readers get a sealed replica's data file as it is: from the first difference on it is given up.
    const bool sealed = file->slot().state == ReplicaState::kSealed;
    const uint64_t end = sealed ? std::min<uint64_t>(at + kMaxFramePayload, set.length())
                                : DifferenceEnd(*file, crcs, at, set.length());
    const uint64_t piece = at / Prefetcher::kPieceBytes;
    auto known = piece < prefetched.size() ? std::exchange(prefetched[piece], {}) : Prefetcher::Piece();
    auto fetched = co_await Fetch(env, channel.get(), chunk, &set, at, end, NextHopTime(deadline.Left(env->Now())),
                                  deadline.progress, std::move(known));
    if (!fetched) co_return Fail(std::move(fetched).error());
    if (sealed) PICKET_CO_TRY(co_await file->Cut(at));
    PICKET_CO_TRY(co_await Put(file, at, std::move(*fetched)));
    auto next = co_await file->EqualPrefix(set.length(), crcs, end);
    if (!next) co_return Fail(next.error());
    at = *next;
    if (at != set.length() && !PICKET_MUTANT(fill_follows_progress)) deadline.Restart(env->Now());
  }
  co_return Status();
}

}  // namespace picket::cs
