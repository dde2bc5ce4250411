#include "chunkserver/coding/stripe.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "chunkserver/coding/erasure_codec.h"
#include "common/base/mutation.h"
#include "common/env/compute.h"
#include "common/env/zeros.h"

namespace picket::cs {
namespace {

// Owns all that it touches, since it may run on another thread and outlive its caller.
struct StripeWork {
  Result<std::vector<Blocks>> operator()() const {
    codec.Apply(inputs, buffers);
    if (flip_bit) *buffers.front().data() ^= std::byte{1};
    const CodedChunk& of = header->of;
    std::vector<Blocks> results(outputs.size());
    for (size_t i = 0; i < outputs.size(); ++i) {
      Blocks& result = results[i];
      result.bytes = buffers[i].Slice(0, stripe.SizeIn(of, outputs[i]));
      result.crcs = PieceCrcs(stripe.offset, result.bytes.view());
      if (outputs[i] >= of.code.data || PICKET_MUTANT(decode_checked)) continue;
      const uint64_t at = of.layout().Begin(outputs[i]) + stripe.offset;
      if (MatchesTable(*header, at, result.crcs) && IsAllZeros(buffers[i].view().substr(result.bytes.size()))) continue;
      return Fail(Error(Code::kCorrupt, fmt::format("chunk {}: the decoded bytes at {} of fragment {} do not match the "
                                                    "chunk's checksums",
                                                    ToString(of.chunk), stripe.offset, outputs[i]))
                      .WithDetail(ErrorDetail::kDecodeMismatch));
    }
    return results;
  }

  ErasureCodec codec;
  HeaderPtr header;
  Stripe stripe;
  std::vector<Buffer> inputs;
  std::vector<uint32_t> outputs;
  std::vector<Buffer> buffers;  // of the outputs
  bool flip_bit = false;
};

}  // namespace

Stripe Stripe::Covering(const CodedChunk& of, uint64_t offset, uint64_t size) {
  const uint64_t longest = of.layout().ContentLength(of.code.data);
  PICKET_CHECK(offset % kBlockSize == 0 && offset < longest);
  return {.offset = offset, .size = std::min(BlocksIn(size) * kBlockSize, longest - offset)};
}

uint64_t Stripe::SizeIn(const CodedChunk& of, uint32_t index) const {
  const uint64_t length = of.layout().ContentLength(index);
  return offset < length ? std::min(size, length - offset) : 0;
}

bool MatchesTable(const FragmentHeader& header, uint64_t offset, const std::vector<uint32_t>& crcs) {
  const uint64_t first = offset / kBlockSize;
  return crcs.empty() || (first + crcs.size() <= header.crcs.size() &&
                          std::ranges::equal(crcs, std::span(header.crcs).subspan(first, crcs.size())));
}

Task<Result<std::vector<Blocks>>> ComputeStripe(Env* env, HeaderPtr header, Stripe stripe,
                                                std::vector<StripePart> inputs, std::vector<uint32_t> outputs,
                                                bool flip_bit) {
  std::vector<uint32_t> indexes(inputs.size());
  std::vector<Buffer> bytes(inputs.size());
  for (size_t i = 0; i < inputs.size(); ++i) {
    indexes[i] = inputs[i].index;
    bytes[i] = std::move(inputs[i].blocks.bytes);
  }
  PICKET_CO_ASSIGN(codec, ErasureCodec::For(header->of.code, indexes, outputs));
  std::vector<Buffer> buffers(outputs.size());
  for (Buffer& buffer : buffers) buffer = env->Allocate(stripe.size).Slice(0, stripe.size);
  StripeWork work{.codec = std::move(codec),
                  .header = std::move(header),
                  .stripe = stripe,
                  .inputs = std::move(bytes),
                  .outputs = std::move(outputs),
                  .buffers = std::move(buffers),
                  .flip_bit = flip_bit};
  co_return co_await Computed(env, stripe.size * indexes.size(), std::move(work));
}

}  // namespace picket::cs
