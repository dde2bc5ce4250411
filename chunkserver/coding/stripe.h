// A stripe is the same range of the content of all fragments of a chunk. This file computes one, and has the check of
// decoded bytes against the chunk's CRC table (I371).
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "chunkserver/coding/blocks.h"
#include "chunkserver/coding/fragment_header.h"
#include "common/env/env.h"

namespace picket::cs {

using HeaderPtr = std::shared_ptr<const FragmentHeader>;

struct Stripe {
  // The stripe of whole blocks that covers `size` bytes at `offset`, a block boundary within the parity's content.
  static Stripe Covering(const CodedChunk& of, uint64_t offset, uint64_t size);
  // How many of its bytes that fragment stores. The rest is padding.
  uint64_t SizeIn(const CodedChunk& of, uint32_t index) const;

  uint64_t offset = 0;
  uint64_t size = 0;
};

// What one fragment has of a stripe.
struct StripePart {
  uint32_t index = 0;
  Blocks blocks;
};

// Whether these are the CRCs of the chunk's blocks from `offset` on.
bool MatchesTable(const FragmentHeader& header, uint64_t offset, const std::vector<uint32_t>& crcs);

// Computes the `outputs` from k `inputs`, through Env::Compute. kCorrupt with kDecodeMismatch if the result for a data
// fragment differs from the CRC table, or its padding from zero. `flip_bit` injects the fault of a bad memory cell.
Task<Result<std::vector<Blocks>>> ComputeStripe(Env* env, HeaderPtr header, Stripe stripe,
                                                std::vector<StripePart> inputs, std::vector<uint32_t> outputs,
                                                bool flip_bit);

}  // namespace picket::cs
