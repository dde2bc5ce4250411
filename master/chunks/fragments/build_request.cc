#include "master/chunks/fragments/build_request.h"

#include <algorithm>
#include <tuple>

#include "master/chunks/state/coded_chunk.h"

namespace picket {

proto::CodedChunk CodedChunkOf(ChunkId chunk, const record::Chunk& record) {
  proto::CodedChunk out;
  out.set_chunk(chunk.value);
  out.set_version(record.current());
  out.set_length(record.length());
  out.set_digest(record.digest());
  out.set_chunk_size(record.chunk_size());
  *out.mutable_coding() = record.coding();
  return out;
}

proto::BuildFragmentRequest BuildRequestFor(const ChunkView& view, const ServerTable& servers, ChunkId chunk,
                                            const record::Chunk& record, const std::vector<ServerId>& preferred) {
  std::vector<JudgedReplica> inputs = view.Replicas(chunk, &record);
  std::erase_if(inputs, [&servers](const JudgedReplica& replica) {
    return !IsGood(replica.worth) || servers.LivenessOf(replica.server) == Liveness::kDead;
  });
  std::ranges::sort(inputs, {}, [&](const JudgedReplica& replica) {
    return std::tuple(std::ranges::find(preferred, replica.server) - preferred.begin(),
                      servers.LivenessOf(replica.server), replica.index, replica.server);
  });
  proto::BuildFragmentRequest request;
  *request.mutable_of() = CodedChunkOf(chunk, record);
  for (const JudgedReplica& input : inputs) {
    const proto::Hop hop = servers.HopOf(*servers.Find(input.server));
    if (input.fragment) {
      proto::FragmentSource* source = request.add_fragments();
      source->set_index(input.index);
      *source->mutable_server() = hop;
    } else {
      *request.add_replicas() = hop;
    }
  }
  return request;
}

void SetFragmentOutput(proto::BuildFragmentRequest* request, const record::Chunk& record, uint32_t index) {
  request->set_output(proto::BuildFragmentRequest::FRAGMENT);
  request->set_index(index);
  request->set_chunk(FragmentOf(record, index).id());
  request->set_inode(kFragmentInode.value);
  request->set_version(record.coding().version());
  request->set_generation(record.generation());
  auto& sources = *request->mutable_fragments();
  for (int i = sources.size(); i-- > 0;) {
    if (sources.Get(i).index() == index) sources.DeleteSubrange(i, 1);
  }
}

}  // namespace picket
