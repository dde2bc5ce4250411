#include "master/writing/files/file_room.h"

#include <fmt/format.h>

#include <algorithm>

#include "master/metadata/namespace/quota/quota_limits.h"

namespace picket {
namespace {

constexpr int kMaxRoomIndexes = 256;

proto::Room RoomWithoutQuotas(const Namespace& names, uint32_t replication) {
  proto::Room room;
  room.set_replication(replication);
  room.set_snapshots(!names.snapshots().all().empty());
  return room;
}

}  // namespace

proto::Room RoomAtOpen(const Namespace& names, InodeId at, uint32_t replication) {
  proto::Room room = RoomWithoutQuotas(names, replication);
  room.set_unknown(!QuotaLimits(names).AddQuotas(at, /*with_refusals=*/false, &room));
  return room;
}

Result<proto::Room> RoomFor(const Namespace& names, const ChunkTable& chunks, const Entry& file,
                            const proto::RoomQuestion& question) {
  if (question.indexes_size() > kMaxRoomIndexes) {
    return Fail(Code::kInvalidArgument, fmt::format("a request may ask about at most {} chunks", kMaxRoomIndexes));
  }
  const QuotaLimits limits(names);
  proto::Room room = RoomWithoutQuotas(names, file.inode.replication());
  PICKET_TRY(limits.AddQuotas(file.id, /*with_refusals=*/true, &room));
  if (room.quotas().empty()) return room;
  for (const uint64_t index : question.indexes()) {
    proto::Room::Chunk& chunk = *room.add_chunks();
    PICKET_ASSIGN(row, chunks.At(file.id, index));
    if (!row) continue;
    chunk.set_length(row->record.length());
    QuotaLimits::Retained retained;
    if (room.snapshots()) PICKET_TRY(limits.AddCopyOnWrite(file, index, &retained));
    for (const auto& [quota, bytes] : retained) chunk.set_copy_bytes(std::max(chunk.copy_bytes(), bytes));
  }
  return room;
}

}  // namespace picket
