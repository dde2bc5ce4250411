#include "chunkserver/coding/salvage/salvager.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <tuple>
#include <utility>

#include "chunkserver/coding/erasure_codec.h"
#include "chunkserver/coding/fragment_header.h"
#include "chunkserver/coding/stripe.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket::cs {
namespace {

Result<CodedChunk> CodingOfCopies(const proto::ChunkCopies& copies) {
  proto::CodedChunk of;
  of.set_chunk(copies.chunk());
  of.set_version(copies.version());
  of.set_length(copies.length());
  of.set_digest(copies.digest());
  of.set_chunk_size(copies.chunk_size());
  *of.mutable_coding() = copies.coding();
  return CodedChunk::From(of);
}

// The block at `at` of these bytes, as far as they go.
Buffer BlockAt(const Buffer& bytes, uint64_t at) {
  return at < bytes.size() ? bytes.Slice(at, std::min<uint64_t>(kBlockSize, bytes.size() - at)) : Buffer();
}

}  // namespace

struct Salvager::Rows {
  struct Part {
    uint32_t index = 0;
    Buffer bytes;
    std::vector<uint64_t> lost;  // of data: offsets in `bytes`
  };
  uint32_t wanted = 0;  // the data fragment to decode
  uint64_t first = 0;   // the offset of the first row in each fragment's content
  std::vector<Part> data;
  std::vector<Part> parity;  // not verified
};

Result<std::shared_ptr<Salvager>> Salvager::For(ReplicaReader& reader, const proto::ChunkCopies& copies) {
  if (!ValidChunkSize(copies.chunk_size()) || copies.length() > copies.chunk_size()) {
    return Fail(Code::kInvalidArgument, fmt::format("chunk {}: {} bytes cannot be salvaged with a chunk size of {}",
                                                    ToHex(copies.chunk()), copies.length(), copies.chunk_size()));
  }
  if (!copies.has_coding()) return std::make_shared<Salvager>(reader, copies, std::nullopt);
  PICKET_ASSIGN(coded, CodingOfCopies(copies));
  return std::make_shared<Salvager>(reader, copies, std::move(coded));
}

Salvager::Salvager(ReplicaReader& reader, const proto::ChunkCopies& copies, std::optional<CodedChunk> coded)
    : reader_(reader),
      chunk_(copies.chunk()),
      length_(copies.length()),
      digest_(copies.digest()),
      incomplete_(copies.incomplete()),
      coded_(std::move(coded)),
      table_(BlocksIn(length_)) {
  for (const proto::ChunkCopies::Copy& copy : copies.copies()) {
    const ChunkId id(copy.id());
    if (!LengthOf(id) || copies_.size() == kMaxCopies) continue;
    copies_.push_back({.address = {.server = copy.server(), .chunk = id, .version = Version(copy.version())},
                       .index = IndexOf(id),
                       .rank = copies_.size()});
  }
}

std::optional<uint32_t> Salvager::IndexOf(ChunkId id) const {
  if (!coded_) return std::nullopt;
  const auto found = std::ranges::find(coded_->fragments, id, &CodedChunk::Fragment::id);
  if (found == coded_->fragments.end()) return std::nullopt;
  return static_cast<uint32_t>(found - coded_->fragments.begin());
}

std::optional<uint64_t> Salvager::LengthOf(ChunkId id) const {
  if (const auto index = IndexOf(id)) return coded_->layout().FragmentLength(*index);
  return id == chunk_ ? std::optional(length_) : std::nullopt;
}

Salvager::Extent Salvager::ExtentOf(const Copy& copy) const {
  if (!copy.index) return {.end = length_};
  if (*copy.index >= coded_->code.data) return {};
  const FragmentLayout layout = coded_->layout();
  const uint64_t begin = layout.Begin(*copy.index);
  return {.begin = begin, .end = begin + layout.ContentLength(*copy.index), .position = layout.HeaderLength()};
}

void Salvager::LeaveOutLocal(ChunkId id) {
  std::erase_if(copies_,
                [&](const Copy& copy) { return copy.address.chunk == id && reader_.IsLocal(copy.address.server); });
}

Task<> Salvager::BeginCall(InputOptions options) {
  silence_.reset();
  cost_ = {};
  for (Copy& copy : copies_) copy.failed = false;
  std::ranges::sort(copies_, {}, [this](const Copy& copy) {
    return std::tuple(reader_.WasSlow(copy.address.server), !reader_.IsLocal(copy.address.server), copy.rank);
  });
  if (!table_is_final_) co_await FindTable(std::move(options));
}

Task<std::optional<Unverified>> Salvager::ReadCopy(Copy* copy, uint64_t position, uint64_t size, InputOptions options) {
  if (copy->failed) co_return std::nullopt;
  auto found = co_await reader_.ReadUnverified(copy->address, position, size, options);
  if (!found && found.error().code == Code::kCorrupt) {  // in transit
    found = co_await reader_.ReadUnverified(copy->address, position, size, options);
  }
  options.progress();
  if (found) {
    cost_.Add(found->cost);
    if (found->read_failed && !silence_) {
      silence_ = BlameSource(Error(Code::kIoError, "its disk has failed a read"), copy->address.server);
    }
    co_return std::move(*found);
  }
  const Code code = found.error().code;
  if (code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kConnectionLost) {
    copy->failed = true;
    reader_.NoteSlow(copy->address.server);
  }
  // A copy that refuses may have the block too: a grant has raised its version, or its release cannot salvage.
  if (code != Code::kNotFound && !silence_) silence_ = std::move(found).error();
  co_return std::nullopt;
}

Error Salvager::Loss(const std::string& what) const {
  Error error(Code::kCorrupt, fmt::format("chunk {}: no copy has {} intact", ToString(chunk_), what));
  if (!silence_) return std::move(error).WithNextStep("mend it from a local copy with 'picket chunk mend'");
  error.code = Code::kUnavailable;
  error.message += ", but not all could be read: " + silence_->message;
  error.server = silence_->server;
  return error;
}

// ---- ranges of the chunk ---------------------------------------------------------------------------

bool Salvager::Accept(uint64_t at, std::string_view block, uint64_t offset, Range* range) const {
  const uint32_t crc = Crc32c(block);
  if (table_[at / kBlockSize] != crc && !PICKET_MUTANT(salvage_verifies)) return false;
  std::memcpy(range->blocks.bytes.data() + (at - offset), block.data(), block.size());
  range->blocks.crcs[(at - offset) / kBlockSize] = crc;
  return true;
}

Task<Salvager::Range> Salvager::ReadStored(uint64_t offset, uint64_t size, InputOptions options) {
  Range range;
  range.blocks.bytes = Buffer::Zeros(size);
  range.blocks.crcs.resize(BlocksIn(size));
  for (uint64_t at = offset; at < offset + size; at += kBlockSize) range.lost.push_back(at);
  for (size_t i = 0; i < copies_.size() && !range.lost.empty(); ++i) {
    const Extent extent = ExtentOf(copies_[i]);
    if (offset < extent.begin || offset >= extent.end) continue;
    const uint64_t begin = range.lost.front();
    const uint64_t end = std::min(range.lost.back() + kBlockSize, offset + size);
    const auto found = co_await ReadCopy(&copies_[i], extent.position + begin - extent.begin, end - begin, options);
    if (!found) continue;
    std::erase_if(range.lost,
                  [&](uint64_t at) { return Accept(at, BlockAt(found->bytes, at - begin).view(), offset, &range); });
  }
  co_return range;
}

Task<Salvager::Rows> Salvager::ReadRows(uint32_t except, uint64_t first, uint64_t size, InputOptions options) {
  const FragmentLayout layout = coded_->layout();
  const Stripe stripe = Stripe::Covering(*coded_, first, size);
  Rows rows{.wanted = except, .first = first, .data = {}, .parity = {}};
  for (uint32_t index = 0; index < coded_->code.data; ++index) {
    if (index == except) continue;
    const uint64_t begin = layout.Begin(index) + first;
    Range range = co_await ReadStored(begin, stripe.SizeIn(*coded_, index), options);
    for (uint64_t& at : range.lost) at -= begin;
    rows.data.push_back({.index = index, .bytes = std::move(range.blocks.bytes), .lost = std::move(range.lost)});
  }
  for (size_t i = 0; i < copies_.size() && rows.parity.size() < kMaxParityCopies; ++i) {
    const uint32_t index = copies_[i].index.value_or(0);
    if (index < coded_->code.data) continue;
    auto found = co_await ReadCopy(&copies_[i], layout.HeaderLength() + first, stripe.size, options);
    if (found) rows.parity.push_back({.index = index, .bytes = std::move(found->bytes), .lost = {}});
  }
  co_return rows;
}

// The chunk's table does not cover parity, so each choice of it is tried until the result is right.
bool Salvager::DecodeBlock(const Rows& rows, uint64_t at, uint64_t offset, Range* range) const {
  const uint64_t row = at - coded_->layout().Begin(rows.wanted) - rows.first;
  const Buffer output = Buffer::Allocate(std::min(kBlockSize, length_ - at));
  for (uint32_t chosen = 1; chosen < 1U << rows.parity.size(); ++chosen) {
    std::vector<uint32_t> indexes;
    std::vector<Buffer> inputs;
    const auto take = [&](const Rows::Part& part) {
      const Buffer block = BlockAt(part.bytes, row);
      indexes.push_back(part.index);
      inputs.push_back(block.Slice(0, std::min(block.size(), output.size())));
    };
    for (const Rows::Part& part : rows.data) {
      if (!std::ranges::binary_search(part.lost, row)) take(part);
    }
    if (std::cmp_not_equal(indexes.size() + static_cast<size_t>(std::popcount(chosen)), coded_->code.data)) continue;
    for (size_t i = 0; i < rows.parity.size(); ++i) {
      if ((chosen >> i & 1U) != 0) take(rows.parity[i]);
    }
    const auto codec = ErasureCodec::For(coded_->code, indexes, std::span(&rows.wanted, 1));
    if (!codec) continue;  // two copies of one fragment
    codec->Apply(inputs, std::span(&output, 1));
    if (Accept(at, output.view(), offset, range)) return true;
  }
  return false;
}

Task<Salvager::Range> Salvager::ReadOrDecode(uint64_t offset, uint64_t size, InputOptions options) {
  Range range = co_await ReadStored(offset, size, options);
  if (range.lost.empty() || !coded_) co_return range;
  const uint32_t index = coded_->layout().FragmentAt(offset);
  const uint64_t first = range.lost.front() - coded_->layout().Begin(index);
  const Rows rows = co_await ReadRows(index, first, range.lost.back() + kBlockSize - range.lost.front(), options);
  std::erase_if(range.lost, [&](uint64_t at) { return DecodeBlock(rows, at, offset, &range); });
  co_return range;
}

Task<Salvager::Range> Salvager::Read(uint64_t offset, uint64_t size, InputOptions options) {
  co_await BeginCall(options);
  Range range = co_await ReadOrDecode(offset, size, std::move(options));
  for (const uint64_t at : range.lost) {
    range.blocks.crcs[(at - offset) / kBlockSize] = Crc32c(BlockAt(range.blocks.bytes, at - offset).view());
  }
  co_return range;
}

// ---- the content of a replica ----------------------------------------------------------------------

uint64_t Salvager::StepSize(ChunkId id, uint64_t at) const {
  if (at == 0 && id != chunk_) return coded_->layout().HeaderLength();
  return std::min(FragmentLayout::kPieceSize, *LengthOf(id) - at);
}

Task<Result<Blocks>> Salvager::ReadWhole(uint64_t offset, uint64_t size, InputOptions options) {
  Range range = co_await ReadOrDecode(offset, size, std::move(options));
  if (!range.lost.empty()) co_return Fail(Loss(fmt::format("the block at {}", range.lost.front())));
  co_return std::move(range.blocks);
}

Result<Blocks> Salvager::HeaderOf(uint32_t index) const {
  FragmentHeader header{.of = *coded_, .index = index, .crcs = {}};
  for (const std::optional<uint32_t>& crc : table_) {
    if (!crc) return Fail(Loss(fmt::format("the block at {}", header.crcs.size() * kBlockSize)));
    header.crcs.push_back(*crc);
  }
  Blocks blocks;
  blocks.bytes = header.Encode();
  blocks.crcs = PieceCrcs(0, blocks.bytes.view());
  return blocks;
}

Task<Result<Blocks>> Salvager::EncodeParity(uint32_t index, uint64_t offset, uint64_t size, InputOptions options) {
  const Stripe stripe = Stripe::Covering(*coded_, offset, size);
  std::vector<StripePart> parts;
  for (uint32_t data = 0; data < coded_->code.data; ++data) {
    PICKET_CO_ASSIGN(blocks,
                     co_await ReadWhole(coded_->layout().Begin(data) + offset, stripe.SizeIn(*coded_, data), options));
    parts.push_back({.index = data, .blocks = std::move(blocks)});
  }
  const auto header = std::make_shared<const FragmentHeader>(FragmentHeader{.of = *coded_, .index = index, .crcs = {}});
  PICKET_CO_ASSIGN(outputs,
                   co_await ComputeStripe(&reader_.env(), header, stripe, std::move(parts), std::vector{index}, false));
  co_return std::move(outputs.front());
}

Task<Result<Blocks>> Salvager::Step(ChunkId id, uint64_t at, InputOptions options) {
  co_await BeginCall(options);
  const uint64_t size = StepSize(id, at);
  const std::optional<uint32_t> index = IndexOf(id);
  Result<Blocks> blocks;
  if (!index) {
    blocks = co_await ReadWhole(at, size, std::move(options));
  } else if (at == 0) {
    blocks = HeaderOf(*index);
  } else if (const uint64_t offset = at - coded_->layout().HeaderLength(); *index < coded_->code.data) {
    blocks = co_await ReadWhole(coded_->layout().Begin(*index) + offset, size, std::move(options));
  } else {
    blocks = co_await EncodeParity(*index, offset, size, std::move(options));
  }
  if (blocks) blocks->cost = cost_;
  co_return blocks;
}

Task<Result<Blocks>> Salvager::StepOverLosses(uint64_t at, InputOptions options) {
  co_await BeginCall(options);
  Range range = co_await ReadOrDecode(at, StepSize(chunk_, at), std::move(options));
  if (incomplete_ && !silence_) silence_ = Error(Code::kUnavailable, "a chunkserver that may have a copy is down");
  for (const uint64_t lost : range.lost) {
    const std::optional<uint32_t> crc = table_[lost / kBlockSize];
    const bool is_certain = !silence_ || PICKET_MUTANT(copy_loss_is_certain);
    if (!crc || !is_certain) co_return Fail(Loss(fmt::format("the block at {}", lost)));
    range.blocks.crcs[(lost - at) / kBlockSize] = *crc;
    stepped_over_loss_ = true;
  }
  range.blocks.cost = cost_;
  co_return std::move(range.blocks);
}

}  // namespace picket::cs
