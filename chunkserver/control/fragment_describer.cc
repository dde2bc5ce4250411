#include "chunkserver/control/fragment_describer.h"

#include <fmt/format.h>

namespace picket::cs {

Task<Result<proto::DescribeFragmentsResponse>> FragmentDescriber::Describe(proto::DescribeFragmentsRequest request,
                                                                           Deadline deadline) {
  if (Status admitted = co_await gate_.Admit(request.header()); !admitted) co_return gate_.Refusal(admitted.error());
  if (request.chunks_size() > kMaxChunks) {
    co_return gate_.Refusal(Error(
        Code::kInvalidArgument,
        fmt::format("{} replicas cannot be described at once; the limit is {}", request.chunks_size(), kMaxChunks)));
  }
  proto::DescribeFragmentsResponse response;
  for (const uint64_t id : request.chunks()) {
    const ReplicaPtr replica = store_.Find(ChunkId(id));
    if (!replica || !replica->file) continue;
    const Marks marks = replica->marks();
    if (replica->file->slot().inode != kFragmentInode) {
      if (!request.whole()) continue;
      proto::DescribeFragmentsResponse::Whole* whole = response.add_whole();
      whole->set_id(id);
      whole->set_inode(replica->file->slot().inode.value);
      whole->set_chunk_size(replica->file->slot().chunk_size);
      if (request.prefix() == 0) continue;
      const auto digest = co_await PrefixDigest(marks.chunk, marks.version, request.prefix());
      if (digest) whole->set_prefix_digest(*digest);
      continue;
    }
    if (marks.state != ReplicaState::kSealed && marks.state != ReplicaState::kCorrupt) continue;
    const auto header = co_await ReadHeader(marks.chunk, marks.version);
    // The master may discard a damaged fragment, so a failure that can pass must not look like damage.
    if (!header && header.error().code != Code::kCorrupt) co_return gate_.Refusal(header.error());
    proto::DescribeFragmentsResponse::Fragment* described = response.add_fragments();
    described->set_id(id);
    if (header) {
      described->set_index(header->index);
      header->of.CopyTo(described->mutable_of());
    }
    deadline.progress();
  }
  co_return response;
}

Task<Result<uint32_t>> FragmentDescriber::PrefixDigest(ChunkId id, Version version, uint64_t length) {
  PICKET_CO_ASSIGN(locked, co_await source_.Open(id, version));
  const auto file = locked.replica->file;
  if (file->length() < length) co_return Fail(Code::kInvalidArgument, "the replica is shorter");
  std::vector<uint32_t> crcs;
  crcs.reserve((length / kBlockSize) + 1);
  for (uint64_t block = 0; block < length / kBlockSize; ++block) crcs.push_back(file->BlockCrc(block));
  PICKET_CO_ASSIGN(rest, co_await source_.Read(locked.replica, crcs.size() * kBlockSize, length % kBlockSize));
  crcs.insert(crcs.end(), rest.crcs.begin(), rest.crcs.end());
  co_return DigestOfCrcs(crcs);
}

Task<Result<FragmentHeader>> FragmentDescriber::ReadHeader(ChunkId id, Version version) {
  PICKET_CO_ASSIGN(locked, co_await source_.Open(id, version));
  PICKET_CO_ASSIGN(blocks, co_await source_.Read(locked.replica, 0, FragmentLayout::kHeaderFixedBytes));
  auto header = FragmentHeader::ParseFixed(blocks.bytes.view());
  if (header && (header->of.fragments[header->index].id != id || header->of.fragment_version != version)) {
    co_return Fail(Error(Code::kCorrupt, fmt::format("fragment {}: its header is that of another", ToString(id)))
                       .WithDetail(ErrorDetail::kWrongFragment));
  }
  co_return header;
}

}  // namespace picket::cs
