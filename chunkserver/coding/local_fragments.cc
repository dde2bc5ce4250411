#include "chunkserver/coding/local_fragments.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/block.h"
#include "common/base/mutation.h"

namespace picket::cs {
namespace {

// It does not say what the replica is instead: the caller may have no right to know.
std::unexpected<Error> NotItsFragment(ChunkId fragment, ChunkId chunk, Version version) {
  return Fail(Error(Code::kCorrupt, fmt::format("chunk {}: replica {} is not one of its fragments at version {}",
                                                ToString(chunk), ToString(fragment), version.ToString()))
                  .WithDetail(ErrorDetail::kWrongFragment)
                  .WithNextStep("ask the master where the chunk is"));
}

}  // namespace

uint64_t OpenFragment::PositionOf(uint64_t offset) const {
  const FragmentLayout layout = header->of.layout();
  return layout.HeaderLength() + offset - layout.Begin(header->index);
}

Task<Result<FragmentHeader>> LocalFragments::ReadHeader(ReplicaPtr replica) {
  auto first = co_await source_.Read(replica, 0, kBlockSize);
  if (!first) co_return Fail(std::move(first).error());
  auto header = FragmentHeader::ParseFixed(first->bytes.view());
  if (header && header->of.layout().FragmentLength(header->index) != replica->file->length()) {
    header = Fail(Code::kCorrupt, "its length is not the one that its header implies");
  }
  if (header) {
    const uint64_t length = header->of.layout().HeaderLength();
    if (length > kBlockSize) first = co_await source_.Read(replica, 0, length);
    if (!first) co_return Fail(std::move(first).error());
    header = FragmentHeader::Parse(first->bytes.view());
  }
  if (header || header.error().code != Code::kCorrupt) co_return header;
  co_return Fail(co_await source_.FoundCorrupt(replica, header.error().message));
}

Task<Result<OpenFragment>> LocalFragments::Open(ChunkId fragment, ChunkId chunk, Version version, DiskUser user) {
  const ReplicaPtr known = store_.Find(fragment);
  const Version stored = known ? known->marks().version : Version();
  PICKET_CO_ASSIGN(locked, co_await source_.Open(fragment, stored, std::move(user)));
  OpenFragment open{.locked = std::move(locked), .header = nullptr};
  const Marks marks = open.locked.marks;
  // A user's file could hold the image of a header.
  const bool is_fragment = open.locked.replica->file->slot().inode == kFragmentInode;
  if (!is_fragment || marks.state != ReplicaState::kSealed) co_return NotItsFragment(fragment, chunk, version);
  if (const Parsed* parsed = headers_.Find(fragment); parsed != nullptr && parsed->instance == marks.instance) {
    open.header = parsed->header;
  } else {
    PICKET_CO_ASSIGN(header, co_await ReadHeader(open.locked.replica));
    open.header = std::make_shared<const FragmentHeader>(std::move(header));
    headers_.Put(fragment, {.instance = marks.instance, .header = open.header});
  }
  const CodedChunk& of = open.header->of;
  const bool same = of.chunk == chunk && of.version == version && of.fragments[open.header->index].id == fragment;
  if (!same && !PICKET_MUTANT(read_fragment_of_chunk)) co_return NotItsFragment(fragment, chunk, version);
  co_return std::move(open);
}

Task<Result<Payload>> LocalFragments::Slice(const OpenFragment* fragment, uint64_t begin, uint64_t end) {
  const ReplicaPtr replica = fragment->locked.replica;
  const uint64_t position = fragment->PositionOf(begin);
  // The client would reject the bytes, but a verification of the replica by its own checksums would find nothing.
  for (uint64_t at = 0; at < end - begin; at += kBlockSize) {
    if (replica->file->BlockCrc((position + at) / kBlockSize) == fragment->header->crcs[(begin + at) / kBlockSize]) {
      continue;
    }
    const std::string why = fmt::format("the checksum at {} is not that of the coded chunk", position + at);
    co_return Fail(co_await source_.FoundCorrupt(replica, why));
  }
  auto held = co_await replica->file->ReadToSend(position, end - begin);
  if (!held) {
    if (held.error().code != Code::kCorrupt) co_return Fail(std::move(held).error());
    co_return Fail(co_await source_.FoundCorrupt(replica, held.error().message));
  }
  co_return std::move(*held);
}

}  // namespace picket::cs
