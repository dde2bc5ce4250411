#include "chunkserver/coding/coded_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "common/base/block.h"
#include "common/base/record_frame.h"

namespace picket::cs {
namespace {

struct ServedRange {
  bool empty() const { return begin == end; }
  uint64_t begin = 0;
  uint64_t end = 0;
};

// Whole blocks, within one piece and the chunk.
ServedRange RangeToServe(uint64_t offset, uint64_t size, uint64_t chunk_length) {
  constexpr uint64_t kPiece = FragmentLayout::kPieceSize;
  const uint64_t begin = offset / kBlockSize * kBlockSize;
  if (offset >= chunk_length || size == 0) return {.begin = begin, .end = begin};
  const uint64_t end = std::min({BlocksIn(offset + size) * kBlockSize, (begin / kPiece + 1) * kPiece, chunk_length});
  return {.begin = begin, .end = end};
}

RpcReply CodedReadReply(uint64_t chunk_length, uint64_t begin, std::span<const uint32_t> crcs, Payload payload) {
  proto::ReadResponse response;
  response.set_readable_length(chunk_length);
  response.set_sealed(true);
  response.set_offset(begin);
  response.mutable_block_crcs()->Add(crcs.begin(), crcs.end());
  return {response.SerializeAsString(), std::move(payload)};
}

}  // namespace

CodedReader::CodedReader(Env& env, const Self& self, const ClusterSecret& secret, ReplicaStore& store,
                         ReplicaSource& source, MasterChannel& master, CodingCounters& counters)
    : store_(store),
      source_(source),
      channels_(env),
      reader_(env, self, source_, channels_, counters),
      fragments_(store, source_),
      locator_(env, self, secret, master, reader_),
      fetcher_(env, locator_, reader_) {}

bool CodedReader::Has(ChunkId fragment) const {
  const ReplicaPtr replica = store_.Find(fragment);
  return replica && replica->marks().state == ReplicaState::kSealed;
}

Task<Result<std::optional<RpcReply>>> CodedReader::ReadOwn(const proto::ReadRequest* request, ChunkId fragment,
                                                           ProgressReport progress) {
  PICKET_CO_ASSIGN(open, co_await fragments_.Open(fragment, ChunkId(request->chunk()), Version(request->version()),
                                                  {AccountOf(request->token()), std::move(progress)}));
  const uint64_t length = open.header->of.length;
  const ServedRange range = RangeToServe(request->offset(), request->length(), length);
  if (range.empty()) co_return CodedReadReply(length, range.begin, {}, Payload());
  if (!open.Stores(range.begin)) co_return std::nullopt;
  PICKET_CO_ASSIGN(payload, co_await fragments_.Slice(&open, range.begin, range.end));
  co_await open.locked.UnlockAndLoad(&payload);
  const auto crcs = std::span(open.header->crcs).subspan(range.begin / kBlockSize, BlocksIn(range.end - range.begin));
  co_return CodedReadReply(length, range.begin, crcs, std::move(payload));
}

Task<Result<RpcReply>> CodedReader::ReadAnywhere(const proto::ReadRequest* request, Deadline deadline) {
  PICKET_CO_ASSIGN(locations, co_await locator_.Find(ChunkId(request->chunk()), Version(request->version())));
  const CodedChunk& of = locations->of();
  const ServedRange range = RangeToServe(request->offset(), request->length(), of.length);
  if (range.empty()) co_return CodedReadReply(of.length, range.begin, {}, Payload());
  if (const ChunkId fragment = of.fragments[of.layout().FragmentAt(range.begin)].id; Has(fragment)) {
    auto own = co_await ReadOwn(request, fragment, deadline.progress);
    if (own && *own) co_return std::move(**own);
  }
  PieceFetcher::Request piece;
  piece.offset = range.begin;
  piece.account = AccountOf(request->token());
  piece.size = range.end - range.begin;
  const auto& failed = request->failed_servers();
  piece.failed_servers.assign(failed.begin(), failed.begin() + std::min(failed.size(), kMaxFailedServers));
  piece.abandoned = [&env = reader_.env(), deadline] { return deadline.Abandoned(env.Now()); };
  piece.progress = std::move(deadline.progress);
  PICKET_CO_ASSIGN(blocks, co_await fetcher_.Get(locations, std::move(piece)));
  co_return CodedReadReply(of.length, range.begin, blocks.crcs, Payload(std::move(blocks.bytes)));
}

Task<Result<proto::VerifyReplicaRequest>> CodedReader::ForOwnFragment(proto::VerifyReplicaRequest request) {
  const ChunkId fragment(request.fragment());
  PICKET_CO_ASSIGN(open, co_await fragments_.Open(fragment, ChunkId(request.chunk()), Version(request.version())));
  const CodedChunk& of = open.header->of;
  const uint32_t index = open.header->index;
  proto::VerifyReplicaRequest own;
  own.set_chunk(fragment.value);
  own.set_version(open.locked.marks.version.value);
  if (request.offset() == 0 && request.length() >= of.length) {
    own.set_length(static_cast<uint32_t>(open.locked.marks.length));
  } else if (index < of.code.data && request.offset() < of.length) {
    const uint64_t begin = std::max(request.offset(), of.layout().Begin(index));
    const uint64_t end = std::min(request.offset() + request.length(), of.layout().Begin(index + 1));
    if (begin >= end) co_return own;
    own.set_offset(open.PositionOf(begin));
    own.set_length(static_cast<uint32_t>(end - begin));
  }
  co_return own;
}

// No window is kept: a file is coded only while nobody appends to it, so only a very late retry comes here.
Task<Result<proto::LookupRecordResponse>> CodedReader::LookupRecord(proto::LookupRecordRequest request,
                                                                    ProgressReport progress, Error refusal) {
  const FragmentLocationsPtr locations = co_await locator_.Probe(ChunkId(request.chunk()), Version(request.version()));
  if (!locations) co_return Fail(std::move(refusal));
  const uint64_t length = locations->of().length;
  proto::LookupRecordResponse response;
  Buffer piece;
  uint64_t piece_at = 0;
  // The chunk may end with less than a header of padding, or inside a frame that nobody was told is there.
  for (uint64_t at = 0; length - at >= kRecordHeaderSize;) {
    std::string head;
    while (head.size() < kRecordHeaderSize) {
      const uint64_t next = at + head.size();
      if (next >= piece_at + piece.size()) {
        const ServedRange range = RangeToServe(next, FragmentLayout::kPieceSize, length);
        PieceFetcher::Request wanted;
        wanted.offset = piece_at = range.begin;
        wanted.size = range.end - range.begin;
        PICKET_CO_ASSIGN(blocks, co_await fetcher_.Get(locations, std::move(wanted)));
        piece = std::move(blocks.bytes);
        progress();
      }
      head += piece.view().substr(next - piece_at, kRecordHeaderSize - head.size());
    }
    const auto header = DecodeRecordHeader(head);
    if (!header) {
      co_return Fail(Code::kInvalidArgument,
                     fmt::format("chunk {}: no record begins at byte {}", ToHex(request.chunk()), at));
    }
    if (header->frame_size() > length - at) break;
    if (!header->padding && header->client == request.client() && header->sequence == request.sequence()) {
      response.set_applied(true);
      response.set_offset(at);
      co_return response;
    }
    at += header->frame_size();
  }
  response.set_definite(true);
  co_return response;
}

}  // namespace picket::cs
