#include "chunkserver/coding/range_decoder.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <optional>
#include <set>
#include <utility>

#include "chunkserver/coding/stripe_gatherer.h"

namespace picket::cs {
namespace {

using GatheredInputs = std::vector<StripeGatherer::Input>;
// Bit i stands for fragment i.
using IndexSet = uint32_t;

constexpr IndexSet OnlyIndex(uint32_t index) { return IndexSet{1} << index; }

Status CheckChunkRange(const CodedChunk& of, uint64_t offset, uint64_t size) {
  constexpr uint64_t kPiece = FragmentLayout::kPieceSize;
  if (offset % kBlockSize == 0 && offset < of.length && size > 0 && size <= of.length - offset &&
      (size % kBlockSize == 0 || offset + size == of.length) && (offset % kPiece) + size <= kPiece) {
    return {};
  }
  return Fail(Code::kInvalidArgument, fmt::format("chunk {}: {} bytes at {} are not whole blocks of one piece",
                                                  ToString(of.chunk), size, offset));
}

// k of the inputs, in a combination that is not in `tried`. Data fragments are known to be right, so all are taken.
std::optional<IndexSet> NextCombination(ErasureCode code, const GatheredInputs& inputs,
                                        const std::set<IndexSet>& tried) {
  IndexSet present = 0;
  for (const StripeGatherer::Input& input : inputs) present |= OnlyIndex(input.part.index);
  const IndexSet data = present & (OnlyIndex(code.data) - 1);
  for (IndexSet parity = 0; parity < OnlyIndex(code.parity); ++parity) {
    const IndexSet chosen = data | (parity << code.data);
    if ((chosen & ~present) == 0 && std::cmp_equal(std::popcount(chosen), code.data) && !tried.contains(chosen)) {
      return chosen;
    }
  }
  return std::nullopt;
}

std::vector<StripePart> PartsOf(const GatheredInputs& inputs, IndexSet chosen) {
  std::vector<StripePart> parts;
  for (const StripeGatherer::Input& input : inputs) {
    if ((chosen & OnlyIndex(input.part.index)) != 0) parts.push_back(input.part);
  }
  return parts;
}

// Parity cannot be checked by itself. The missing data is decoded with it, so that a wrong input shows at once.
std::vector<uint32_t> OutputsFor(ErasureCode code, uint32_t index, IndexSet chosen) {
  std::vector<uint32_t> outputs{index};
  for (uint32_t data = 0; index >= code.data && data < code.data; ++data) {
    if ((chosen & OnlyIndex(data)) == 0) outputs.push_back(data);
  }
  return outputs;
}

// Adds the parity inputs among `suspects` to the error. It names a server only if there is just one.
Error BlameParity(FragmentInputs* from, const GatheredInputs& inputs, IndexSet suspects, Error mismatch) {
  suspects &= ~(OnlyIndex(from->of().code.data) - 1);
  std::vector<size_t> sources;
  for (const StripeGatherer::Input& input : inputs) {
    if ((suspects & OnlyIndex(input.part.index)) == 0) continue;
    sources.push_back(*input.source);
    const uint64_t server = from->AddressOf(*input.source).server.server();
    mismatch.message += fmt::format("; parity fragment {} on server {} may be wrong", input.part.index, ToHex(server));
    if (std::has_single_bit(suspects)) mismatch.server = server;
  }
  for (const size_t source : sources) from->NoteFailure(source, mismatch);
  return mismatch;
}

struct SmallReads {
  explicit SmallReads(Env& env) : ended(env) {}
  size_t running = 0;
  bool answered = false;
  Signal ended;
};

Task<> ReadALittle(std::shared_ptr<SmallReads> reads, std::shared_ptr<FragmentInputs> from, size_t source,
                   InputOptions options) {
  const auto read =
      co_await from->reader().Read(from->AddressOf(source), 0, FragmentLayout::kHeaderFixedBytes, std::move(options));
  --reads->running;
  reads->answered = reads->answered || read.has_value();
  reads->ended.NotifyAll();
}

}  // namespace

RangeDecoder::RangeDecoder(ReplicaReader& reader, CodedChunk of, std::vector<proto::FragmentSource> sources)
    : inputs_(std::make_shared<FragmentInputs>(reader, std::move(of), std::move(sources))) {}

const CodedChunk& RangeDecoder::of() const { return inputs_->of(); }

Task<Result<HeaderPtr>> RangeDecoder::Header(InputOptions options) { return inputs_->Header(std::move(options)); }

Task<> RangeDecoder::AwaitOtherServer(uint32_t index, InputOptions options) {
  ReplicaReader& reader = inputs_->reader();
  const auto reads = std::make_shared<SmallReads>(reader.env());
  for (const size_t source : inputs_->Ranked(options)) {
    // If so many fail too, nothing can be decoded.
    if (reads->running == of().code.parity) break;
    if (inputs_->IndexOf(source) == index || reader.IsLocal(inputs_->AddressOf(source).server)) continue;
    ++reads->running;
    reader.env().Spawn(ReadALittle(reads, inputs_, source, options));
  }
  while (!reads->answered && reads->running > 0) co_await reads->ended.Wait();
}

Task<Result<Blocks>> RangeDecoder::Fetch(uint64_t offset, uint64_t size, InputOptions options) {
  PICKET_CO_TRY(CheckChunkRange(of(), offset, size));
  PICKET_CO_TRY(co_await Header(options));
  const uint32_t index = of().layout().FragmentAt(offset);
  const Stripe stripe = Stripe::Covering(of(), offset - of().layout().Begin(index), size);
  Result<Blocks> blocks =
      Fail(Code::kUnavailable, fmt::format("chunk {}: no server has fragment {}", ToString(of().chunk), index));
  for (const size_t source : inputs_->Ranked(options)) {
    if (inputs_->IndexOf(source) != index) continue;
    blocks = co_await inputs_->Read(source, stripe, options);
    if (blocks) break;
  }
  co_return blocks;
}

Task<Result<Blocks>> RangeDecoder::Decode(uint64_t offset, uint64_t size, InputOptions options) {
  PICKET_CO_TRY(CheckChunkRange(of(), offset, size));
  const uint32_t index = of().layout().FragmentAt(offset);
  co_return co_await Rebuild(index, offset - of().layout().Begin(index), size, std::move(options));
}

Task<Result<Blocks>> RangeDecoder::Read(uint64_t offset, uint64_t size, InputOptions options) {
  const uint32_t index = of().layout().FragmentAt(offset);
  const bool fetch_first = std::ranges::any_of(inputs_->Ranked(options), [&](size_t source) {
    return inputs_->IndexOf(source) == index && !inputs_->IsSuspect(source, options);
  });
  if (!fetch_first) {
    auto decoded = co_await Decode(offset, size, options);
    if (decoded) co_return decoded;
    auto fetched = co_await Fetch(offset, size, options);
    co_return fetched ? std::move(fetched) : std::move(decoded);
  }
  auto fetched = co_await Fetch(offset, size, options);
  if (fetched) co_return fetched;
  auto decoded = co_await Decode(offset, size, options);
  if (!decoded) decoded.error().message += "; " + fetched.error().message;
  co_return decoded;
}

Task<Result<Blocks>> RangeDecoder::Rebuild(uint32_t index, uint64_t offset, uint64_t size, InputOptions options) {
  const ErasureCode code = of().code;
  PICKET_CHECK(index < code.fragments() && size <= FragmentLayout::kPieceSize);
  PICKET_CO_ASSIGN(header, co_await Header(options));
  Env& env = inputs_->reader().env();
  CodingCounters& counters = inputs_->reader().counters();
  const Stripe stripe = Stripe::Covering(of(), offset, size);
  StripeGatherer gatherer(inputs_, stripe, index, std::move(options));
  if (!co_await gatherer.Gather(code.data)) {
    co_return Fail(inputs_->TooFew(gatherer.inputs().size(), gatherer.failures()));
  }

  std::set<IndexSet> tried;
  IndexSet suspects = 0;
  std::optional<Error> mismatch;
  while (true) {
    const std::optional<IndexSet> chosen = NextCombination(code, gatherer.inputs(), tried);
    if (!chosen) {
      if (co_await gatherer.Gather(gatherer.inputs().size() + 1)) continue;
      co_return Fail(BlameParity(inputs_.get(), gatherer.inputs(), suspects, std::move(*mismatch)));
    }
    const bool flip_bit = !mismatch && offset == 0 && env.Buggify("decode_flips_bit");
    auto outputs = co_await ComputeStripe(&env, header, stripe, PartsOf(gatherer.inputs(), *chosen),
                                          OutputsFor(code, index, *chosen), flip_bit);
    if (outputs) {
      if (mismatch) BlameParity(inputs_.get(), gatherer.inputs(), suspects & ~*chosen, std::move(*mismatch));
      Blocks blocks = std::move(outputs->front());
      for (const StripeGatherer::Input& input : gatherer.inputs()) blocks.cost.Add(input.part.blocks.cost);
      counters.decoded_bytes += blocks.bytes.size();
      co_return blocks;
    }
    ++counters.decode_mismatches;
    env.Reached("decode_mismatch");
    // The first combination gets a second try, since the fault may have been in this server's memory.
    if (mismatch) tried.insert(*chosen);
    suspects |= *chosen;
    mismatch = std::move(outputs).error();
  }
}

}  // namespace picket::cs
