#include "client/gateway/hdfs/block_size.h"

#include <algorithm>
#include <bit>
#include <optional>

#include "client/gateway/hdfs/mapping.h"
#include "proto/links.pb.h"

namespace picket::gateway {
namespace {

// With more room than this many chunks, blocks stay aligned with chunks.
constexpr uint64_t kMaxFittedBlocks = 64;
constexpr uint64_t kDefaultChecksumUnit = 512;
constexpr uint64_t kLargestChecksumUnit = 64 << 10;

uint64_t QuotientRoundedUp(uint64_t dividend, uint64_t divisor) { return (dividend + divisor - 1) / divisor; }

// Java throws DSQuotaExceededException itself only if addBlock fails; from any other call it is a RemoteException. So a
// block has to end where the room does. HDFS instead refuses every block that might not fit, also for a tiny file.
// The size is rounded up, so that whatever fits is accepted, and to a coarser unit the larger it is.
uint64_t BlockSizeWithin(uint64_t room, uint64_t chunk_size) {
  const uint64_t size = QuotientRoundedUp(room, QuotientRoundedUp(room, chunk_size));
  const uint64_t unit = std::clamp(std::bit_floor(size) / 1024, kDefaultChecksumUnit, kLargestChecksumUnit);
  return QuotientRoundedUp(size, unit) * unit;
}

// By how many bytes the file may grow, if it has a space quota and that is from 1 to `at_most`.
Task<std::optional<uint64_t>> RoomUnderQuota(Actor& actor, uint64_t at_most) {
  proto::StatFileSystemRequest request;
  request.set_path(actor.path);
  const auto space = co_await actor.fs.Ask<proto::StatFileSystemResponse>(proto::STAT_FILE_SYSTEM, request);
  if (!space || space->free_bytes() == 0 || space->free_bytes() > at_most) co_return std::nullopt;
  // The disks may be what is nearly full. This call is the costlier one, so it comes second.
  const auto listed = co_await actor.fs.ListQuotas(actor.path);
  if (!listed || std::ranges::none_of(listed->quotas(), &proto::QuotaInfo::has_max_bytes)) co_return std::nullopt;
  co_return space->free_bytes();
}

}  // namespace

// Java requires a multiple of its checksum unit, which it does not send, but which divides the size that it asked for.
// With whole MiB the unit is taken to be a power of two, so blocks stay aligned.
Task<uint64_t> WriterBlockSize(Actor& actor, const std::string& client, const proto::FileStatus& file,
                               uint64_t requested) {
  const uint64_t chunk_size = file.chunk_size();
  if (requested % (1 << 20) != 0 && requested <= chunk_size) co_return chunk_size - chunk_size % requested;
  if (!IsJavaClient(client)) co_return chunk_size;
  const auto room = co_await RoomUnderQuota(actor, kMaxFittedBlocks * chunk_size);
  co_return room ? BlockSizeWithin(*room, chunk_size) : chunk_size;
}

}  // namespace picket::gateway
