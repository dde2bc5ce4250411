#include "common/base/erasure/code.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>

#include "common/base/block.h"
#include "common/base/printable.h"

namespace picket {

bool ErasureCode::IsKnown() const { return std::ranges::find(kErasureCodes, *this) != kErasureCodes.end(); }

std::string ErasureCode::Name() const { return fmt::format("rs-{}-{}", data, parity); }

Result<ErasureCode> ErasureCode::Parse(std::string_view name) {
  std::string names;
  for (const ErasureCode& code : kErasureCodes) {
    if (code.Name() == name) return code;
    names += code.Name() + ", ";
  }
  return Fail(Error(Code::kInvalidArgument, fmt::format("unknown erasure code '{}'", Printable(Abbreviated(name))))
                  .WithNextStep(fmt::format("use one of {}none", names)));
}

bool FragmentLayout::Applies(ErasureCode code, uint64_t length) {
  return code.IsKnown() && length >= code.data * kPieceSize;
}

uint64_t FragmentLayout::Begin(uint32_t index) const {
  const uint64_t pieces = (length_ + kPieceSize - 1) / kPieceSize;
  return std::min(index * pieces / code_.data * kPieceSize, length_);
}

uint64_t FragmentLayout::ContentLength(uint32_t index) const {
  if (index < code_.data) return Begin(index + 1) - Begin(index);
  uint64_t longest = 0;
  for (uint32_t i = 0; i < code_.data; ++i) longest = std::max(longest, Begin(i + 1) - Begin(i));
  return longest;
}

uint64_t FragmentLayout::HeaderLength() const {
  return BlocksIn(kHeaderFixedBytes + (BlocksIn(length_) * sizeof(uint32_t))) * kBlockSize;
}

uint64_t FragmentLayout::StoredBytes() const {
  return (code_.fragments() * HeaderLength()) + length_ + (code_.parity * ContentLength(code_.data));
}

uint32_t FragmentLayout::FragmentAt(uint64_t offset) const {
  uint32_t index = 0;
  while (index + 1 < code_.data && Begin(index + 1) <= offset) ++index;
  return index;
}

}  // namespace picket
