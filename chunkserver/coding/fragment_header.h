// The header with which a fragment's data begins (docs/formats/chunkserver.md). Its bytes depend on nothing but these
// fields, so a rebuilt fragment has the digest of the one that it replaces. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "chunkserver/coding/coded_chunk.h"
#include "common/env/buffer.h"

namespace picket::cs {

struct FragmentHeader {
  static constexpr uint32_t kFormat = 1;

  // From the first FragmentLayout::kHeaderFixedBytes of a fragment; `crcs` stays empty. kCorrupt, or kUnsupported for
  // a later format.
  static Result<FragmentHeader> ParseFixed(std::string_view bytes);
  // With the CRC table, which must have the chunk's digest. `bytes` has at least the HeaderLength().
  static Result<FragmentHeader> Parse(std::string_view bytes);
  // HeaderLength() bytes. REQUIRES: `of` passes Check, and `crcs` is its table.
  Buffer Encode() const;

  // kCorrupt with kWrongFragment unless this is fragment `expected_index` of that coding of that chunk (I370).
  Status CheckIs(const CodedChunk& expected, uint32_t expected_index) const;
  // The CRCs of the content of data fragment `data_index`: a part of `crcs`.
  std::span<const uint32_t> ContentCrcs(uint32_t data_index) const;

  CodedChunk of;
  uint32_t index = 0;
  std::vector<uint32_t> crcs;  // of the whole chunk's blocks
};

// A replica's digest.
uint32_t DigestOfCrcs(std::span<const uint32_t> crcs);

}  // namespace picket::cs
