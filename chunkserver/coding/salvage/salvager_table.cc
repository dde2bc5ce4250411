// Salvager: finds the chunk's CRC table, against which every block is checked.
#include <algorithm>
#include <cstring>
#include <utility>

#include "chunkserver/coding/fragment_header.h"
#include "chunkserver/coding/salvage/salvager.h"
#include "chunkserver/disk/step_budget.h"
#include "common/base/mutation.h"
#include "common/env/compute.h"
#include "common/env/step_pacer.h"

namespace picket::cs {

Task<std::optional<CrcClaim>> Salvager::WholeTableOf(Copy* copy, InputOptions options) {
  const uint64_t size = copy->index ? coded_->layout().HeaderLength() : 0;
  auto found = co_await ReadCopy(copy, 0, size, std::move(options));
  if (!found) co_return std::nullopt;
  CrcClaim claim;
  claim.crcs = std::move(found->table);
  if (copy->index) {
    claim.crcs.resize(table_.size());
    std::memcpy(claim.crcs.data(), found->bytes.data() + FragmentLayout::kHeaderFixedBytes,
                claim.crcs.size() * sizeof(uint32_t));
  }
  co_return claim;
}

Task<> Salvager::AddClaims(Copy* copy, std::vector<CrcClaim>* claims, InputOptions options) {
  const Extent extent = ExtentOf(*copy);
  if (extent.begin == extent.end) co_return;
  const auto stored = co_await ReadCopy(copy, 0, 0, options);
  // A replica that was never sealed with this content has blocks that match their own CRCs, and are not the chunk's.
  const std::optional<uint32_t> digest = copy->index ? coded_->fragments[*copy->index].digest : digest_;
  const auto skipped = static_cast<ptrdiff_t>(extent.position / kBlockSize);
  if (stored && stored->digest == digest && std::ssize(stored->table) > skipped) {
    claims->push_back({.first_block = extent.begin / kBlockSize,
                       .crcs = std::vector(stored->table.begin() + skipped, stored->table.end()),
                       .computed = false});
  }
  StepPacer pacer(reader_.env(), kBytesPerStep);
  for (uint64_t at = extent.begin; at < extent.end; at += FragmentLayout::kPieceSize) {
    const uint64_t size = std::min(FragmentLayout::kPieceSize, extent.end - at);
    const auto found = co_await ReadCopy(copy, extent.position + at - extent.begin, size, options);
    if (!found) co_return;
    std::vector<uint32_t> crcs = co_await ComputePieceCrcs(&reader_.env(), at, found->bytes);
    claims->push_back({.first_block = at / kBlockSize, .crcs = std::move(crcs), .computed = true});
    if (pacer.Spend(size)) co_await pacer.Yield();
  }
}

Task<> Salvager::FindTable(InputOptions options) {
  std::vector<CrcClaim> claims;
  for (Copy& copy : copies_) {
    auto claim = co_await WholeTableOf(&copy, options);
    if (!claim) continue;
    const bool right = DigestOfCrcs(claim->crcs) == digest_ || PICKET_MUTANT(salvage_table_digest);
    if (right && claim->crcs.size() == table_.size()) {
      table_.assign(claim->crcs.begin(), claim->crcs.end());
      table_is_final_ = true;
      co_return;
    }
    if (copy.index) claims.push_back(std::move(*claim));
  }
  reader_.env().Reached("salvage_table_voted");
  for (Copy& copy : copies_) co_await AddClaims(&copy, &claims, options);
  table_ = VoteOnTable(claims, table_.size(), digest_);
  table_is_final_ = heard_all() || std::ranges::all_of(table_, [](const auto& crc) { return crc.has_value(); });
}

}  // namespace picket::cs
