#include "client/core/read/block_check.h"

#include <algorithm>

#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket {
namespace {

Status VerifyPayload(const proto::ReadResponse& answer, const Buffer& payload, std::vector<uint32_t> crcs) {
  if (answer.has_range_crc()) {
    if (Crc32c(payload.view()) == answer.range_crc() || PICKET_MUTANT(client_verify_range)) return {};
    return Fail(Code::kCorrupt, "the bytes at " + std::to_string(answer.offset()) + " do not match their checksum");
  }
  const uint64_t blocks = BlocksIn(payload.size());
  if (answer.offset() % kBlockSize != 0 || static_cast<uint64_t>(answer.block_crcs_size()) != blocks) {
    return Fail(Code::kCorrupt, "an answer of " + std::to_string(payload.size()) + " bytes at " +
                                    std::to_string(answer.offset()) + " with " +
                                    std::to_string(answer.block_crcs_size()) + " block checksums");
  }
  if (crcs.empty()) crcs = PieceCrcs(0, payload.view());
  const auto bad = FirstBadPiece(0, crcs, answer.block_crcs());
  if (bad && !PICKET_MUTANT(client_verify_block)) {
    return Fail(Code::kCorrupt,
                "block " + std::to_string((answer.offset() + *bad) / kBlockSize) + " does not match its checksum");
  }
  return {};
}

}  // namespace

Result<Buffer> VerifiedBytes(const proto::ReadResponse& answer, const Buffer& payload, uint64_t offset,
                             uint64_t size, std::vector<uint32_t> crcs) {
  PICKET_TRY(VerifyPayload(answer, payload, std::move(crcs)));
  const uint64_t readable_end = std::min(offset + size, std::max(offset, answer.readable_length()));
  if (readable_end == offset) return Buffer();
  if (answer.offset() > offset || answer.offset() + payload.size() < readable_end) {
    return Fail(Code::kCorrupt, "an answer that covers [" + std::to_string(answer.offset()) + ", " +
                                    std::to_string(answer.offset() + payload.size()) + ") where [" +
                                    std::to_string(offset) + ", " + std::to_string(readable_end) + ") was asked");
  }
  return payload.Slice(offset - answer.offset(), readable_end - offset);
}

}  // namespace picket
