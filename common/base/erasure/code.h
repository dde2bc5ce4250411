// The erasure codes, and how a chunk is cut into fragments (docs/protocol/erasure-coding.md). Part of the protocol and
// of the disk format.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/error.h"
#include "common/base/ids.h"

namespace picket {

// The inode in a fragment's record and in its replica's slot. No file has it, so no user can write a fragment.
inline constexpr InodeId kFragmentInode{3};

// Reed-Solomon with `data` + `parity` fragments, of which any `data` give back the chunk.
struct ErasureCode {
  uint32_t data = 0;
  uint32_t parity = 0;

  constexpr uint32_t fragments() const { return data + parity; }
  // One of kErasureCodes. Check this first for a code that came from a peer or a disk.
  bool IsKnown() const;
  // "rs-6-3"
  std::string Name() const;
  // Fails with kInvalidArgument and the list of names.
  static Result<ErasureCode> Parse(std::string_view name);
  // From an ErasureCode message.
  template <class Message>
  static ErasureCode From(const Message& message) {
    return {.data = message.data(), .parity = message.parity()};
  }
  template <class Message>
  void CopyTo(Message* message) const {
    message->set_data(data);
    message->set_parity(parity);
  }

  friend bool operator==(const ErasureCode&, const ErasureCode&) = default;
};

inline constexpr std::array<ErasureCode, 4> kErasureCodes = {{{2, 1}, {3, 2}, {6, 3}, {10, 4}}};

// Data fragments are contiguous runs of whole pieces, and no client's READ crosses the boundary of a piece. A
// fragment's replica holds a header and then its content. REQUIRES: Applies(code, length).
class FragmentLayout {
 public:
  static constexpr uint64_t kPieceSize = 1 << 20;
  // The header's bytes before the chunk's CRC table.
  static constexpr uint64_t kHeaderFixedBytes = 256;

  // Whether a chunk of that length can be coded: every data fragment gets a piece.
  static bool Applies(ErasureCode code, uint64_t length);

  FragmentLayout(ErasureCode code, uint64_t length) : code_(code), length_(length) {}

  // Where data fragment `index` begins in the chunk.
  uint64_t Begin(uint32_t index) const;
  // Without the header. Parity is as long as the longest data fragment; shorter ones count as padded with zeros.
  uint64_t ContentLength(uint32_t index) const;
  // Whole blocks.
  uint64_t HeaderLength() const;
  uint64_t FragmentLength(uint32_t index) const { return HeaderLength() + ContentLength(index); }
  // Of all fragments together.
  uint64_t StoredBytes() const;
  // The data fragment that has this byte of the chunk. The last one for an offset beyond the end.
  uint32_t FragmentAt(uint64_t offset) const;

 private:
  ErasureCode code_;
  uint64_t length_;
};

}  // namespace picket
