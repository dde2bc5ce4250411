#include "chunkserver/coding/building/coding_proof.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket::cs {
namespace {

static_assert(std::ranges::all_of(kErasureCodes, [](ErasureCode code) { return code.parity <= code.data; }),
              "one decoding must use all parity");

std::vector<uint32_t> IndexRun(uint32_t first, uint32_t count) {
  std::vector<uint32_t> indexes(count);
  std::iota(indexes.begin(), indexes.end(), first);
  return indexes;
}

// The CRCs with which that fragment's table begins: of its header, and of its content if it is data.
std::vector<uint32_t> KnownCrcs(FragmentHeader header, uint32_t index) {
  header.index = index;
  std::vector<uint32_t> crcs = PieceCrcs(0, header.Encode().view());
  if (index < header.of.code.data) std::ranges::copy(header.ContentCrcs(index), std::back_inserter(crcs));
  return crcs;
}

}  // namespace

CodingProof::CodingProof(ReplicaReader& reader, CodedChunk of, std::vector<proto::FragmentSource> sources)
    : inputs_(reader, std::move(of), std::move(sources)), stored_(inputs_.of().fragments.size()) {}

Error CodingProof::Wrong(size_t source, std::string_view why) const {
  Error error(Code::kCorrupt,
              fmt::format("chunk {}: fragment {} {}", ToString(inputs_.of().chunk), inputs_.IndexOf(source), why));
  return BlameSource(std::move(error).WithDetail(ErrorDetail::kDecodeMismatch), inputs_.AddressOf(source).server);
}

Task<Status> CodingProof::CheckTables(InputOptions options) {
  PICKET_CO_ASSIGN(header, co_await inputs_.Header(options));
  header_ = std::move(header);
  std::vector<Task<Status>> checks;
  checks.reserve(stored_.size());
  for (uint32_t index = 0; index < stored_.size(); ++index) checks.push_back(ChooseSource(index, options));
  co_return co_await AllSucceed(&inputs_.reader().env(), std::move(checks));
}

Task<Status> CodingProof::ChooseSource(uint32_t index, InputOptions options) {
  std::optional<Error> first_failure;
  for (const size_t source : inputs_.Ranked(options)) {
    if (inputs_.IndexOf(source) != index) continue;
    Status checked = co_await CheckTable(source, options);
    if (checked) co_return checked;
    inputs_.NoteFailure(source, checked.error());
    if (!first_failure) first_failure = std::move(checked).error();
  }
  if (first_failure) co_return Fail(std::move(*first_failure));
  co_return Fail(Error(Code::kUnavailable, fmt::format("chunk {}: fragment {} is on no server, so the coding cannot be "
                                                       "verified",
                                                       ToString(inputs_.of().chunk), index))
                     .WithDetail(ErrorDetail::kTooFewFragments));
}

Task<Status> CodingProof::CheckTable(size_t source, InputOptions options) {
  PICKET_CO_TRY(co_await inputs_.CheckHeader(source, options));
  PICKET_CO_ASSIGN(table, co_await inputs_.reader().CrcTable(inputs_.AddressOf(source), options));
  const CodedChunk& of = inputs_.of();
  const uint32_t index = inputs_.IndexOf(source);
  if (table.size() != BlocksIn(of.layout().FragmentLength(index)))
    co_return Fail(Wrong(source, "has the wrong length"));
  if (!PICKET_MUTANT(proof_tables)) {
    const std::vector<uint32_t> known = KnownCrcs(*header_, index);
    if (!std::equal(known.begin(), known.end(), table.begin())) {
      co_return Fail(Wrong(source, "does not match the chunk's checksums"));
    }
    if (const auto digest = of.fragments[index].digest; digest && *digest != DigestOfCrcs(table)) {
      co_return Fail(Wrong(source, "does not have its recorded digest"));
    }
  }
  const auto content = std::span(table).subspan(of.layout().HeaderLength() / kBlockSize);
  stored_[index].source = source;
  stored_[index].crcs.assign(content.begin(), content.end());
  co_return Status();
}

bool CodingProof::IsStored(uint32_t index, Stripe stripe, const std::vector<uint32_t>& crcs) const {
  return std::ranges::equal(crcs, std::span(stored_[index].crcs).subspan(stripe.offset / kBlockSize, crcs.size()));
}

Task<Result<Blocks>> CodingProof::ReadPart(uint32_t index, Stripe stripe, InputOptions options) {
  if (stripe.SizeIn(inputs_.of(), index) == 0) co_return Blocks();
  const size_t source = stored_[index].source;
  auto blocks = co_await inputs_.Read(source, stripe, std::move(options));
  // This ties the bytes that are decoded to the digest that the master records.
  if (blocks && !IsStored(index, stripe, blocks->crcs)) co_return Fail(Wrong(source, "differs from its CRC table"));
  co_return blocks;
}

Task<Result<std::vector<StripePart>>> CodingProof::ReadParts(uint32_t first, Stripe stripe, InputOptions options) {
  const std::vector<uint32_t> indexes = IndexRun(first, inputs_.of().code.data);
  std::vector<Task<Result<Blocks>>> reads;
  reads.reserve(indexes.size());
  for (const uint32_t index : indexes) reads.push_back(ReadPart(index, stripe, options));
  auto read = co_await WhenAll(&inputs_.reader().env(), std::move(reads));
  std::vector<StripePart> parts;
  for (size_t i = 0; i < indexes.size(); ++i) {
    if (!read[i]) co_return Fail(std::move(read[i]).error());
    parts.push_back({.index = indexes[i], .blocks = std::move(*read[i])});
  }
  co_return parts;
}

Task<Result<InputCost>> CodingProof::CheckStripe(Stripe stripe, InputOptions options) {
  const uint32_t m = inputs_.of().code.parity;
  Env& env = inputs_.reader().env();
  PICKET_CO_ASSIGN(parts, co_await ReadParts(m, stripe, options));
  InputCost cost;
  for (const StripePart& part : parts) cost.Add(part.blocks.cost);
  auto decoded = co_await ComputeStripe(&env, header_, stripe, std::move(parts), IndexRun(0, m), false);
  if (decoded) co_return cost;
  ++inputs_.reader().counters().decode_mismatches;
  env.Reached("proof_mismatch");
  co_return Fail(co_await NameWrongParity(std::move(decoded).error(), stripe, std::move(options)));
}

Task<Error> CodingProof::NameWrongParity(Error mismatch, Stripe stripe, InputOptions options) {
  const ErasureCode code = inputs_.of().code;
  auto data = co_await ReadParts(0, stripe, std::move(options));
  if (!data) co_return mismatch;
  const auto parity = co_await ComputeStripe(&inputs_.reader().env(), header_, stripe, std::move(*data),
                                             IndexRun(code.data, code.parity), false);
  for (uint32_t i = 0; parity && i < code.parity; ++i) {
    if (IsStored(code.data + i, stripe, (*parity)[i].crcs)) continue;
    co_return Wrong(stored_[code.data + i].source, fmt::format("has wrong parity in the piece at {}", stripe.offset));
  }
  co_return mismatch;
}

}  // namespace picket::cs
