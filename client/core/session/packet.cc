#include "client/core/session/packet.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket {

Packet MakePacket(uint64_t offset, Buffer data) {
  PICKET_CHECK(!data.empty() && data.size() <= kMaxPacketSize);
  std::vector<uint32_t> crcs = PieceCrcs(offset, data.view());
  return {offset, std::move(data), std::move(crcs)};
}

Result<Packet> TailOf(const Packet& packet, uint64_t from) {
  PICKET_CHECK(packet.offset <= from && from < packet.end());
  const size_t index = from / kBlockSize - packet.offset / kBlockSize;
  const uint64_t piece = PieceStart(packet.offset, index);
  Packet tail{from, packet.data.Slice(from - packet.offset, packet.end() - from), {}};
  tail.crcs.assign(packet.crcs.begin() + static_cast<ptrdiff_t>(index), packet.crcs.end());
  if (piece < from) {
    const uint64_t size = std::min(PieceStart(packet.offset, index + 1), packet.end()) - piece;
    const Buffer whole = packet.data.Slice(piece - packet.offset, size);
    if (Crc32c(whole.view()) != packet.crcs[index] && !PICKET_MUTANT(client_verify_tail)) {
      return Fail(Code::kCorrupt, "bytes waiting to be sent changed in this process's memory");
    }
    tail.crcs.front() = Crc32c(whole.Slice(from - piece, size - (from - piece)).view());
  }
  return tail;
}

uint64_t PacketRoom(uint64_t offset, uint64_t chunk_size) {
  PICKET_CHECK(offset < chunk_size);
  return std::min(kMaxPacketSize - offset % kMaxPacketSize, chunk_size - offset);
}

}  // namespace picket
