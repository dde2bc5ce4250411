#include "common/base/piece_crcs.h"

#include "common/base/crc32c.h"

namespace picket {

// The last piece first. A packet has just been copied, and is too large to be in the processor's cache together with its
// source: its end still is, and its beginning will be for who copies it next.
std::vector<uint32_t> PieceCrcs(uint64_t offset, std::string_view bytes) {
  const uint64_t begun = offset % kBlockSize;
  std::vector<uint32_t> crcs(bytes.empty() ? 0 : BlocksIn(begun + bytes.size()));
  for (size_t piece = crcs.size(); piece-- > 0;) {
    const size_t at = PieceStart(begun, piece) - begun;
    crcs[piece] = Crc32c(bytes.substr(at));
    bytes = bytes.substr(0, at);
  }
  return crcs;
}

}  // namespace picket
