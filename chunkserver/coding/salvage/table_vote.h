// Works out a chunk's CRC table when no copy has it intact. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace picket::cs {

// What one copy suggests for a run of the table's entries.
struct CrcClaim {
  uint64_t first_block = 0;
  std::vector<uint32_t> crcs;
  bool computed = false;  // from its bytes; otherwise they are stored in its table or header
};

// One entry for each block; unset if it is not known.
using VotedTable = std::vector<std::optional<uint32_t>>;

// The table of `blocks` entries that has `digest`, if a bounded search among the claims finds it. Otherwise only the
// entries for which a stored CRC and the bytes of some copy agree.
VotedTable VoteOnTable(const std::vector<CrcClaim>& claims, uint64_t blocks, uint32_t digest);

}  // namespace picket::cs
