#include "tests/sim/workloads/coding_steps.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/block.h"
#include "common/base/crc32c.h"
#include "common/base/erasure/code.h"
#include "common/rpc/client.h"
#include "proto/coding.pb.h"
#include "proto/data.pb.h"

namespace picket::sim {

Task<Status> SetSomePolicy(FileSystem* fs, std::string directory, Rng* rng) {
  proto::CodingRequest request;
  request.set_path(std::move(directory));
  request.set_action(proto::CodingRequest::SET);
  const uint64_t dice = rng->Below(10);
  ErasureCode code;
  if (dice > 0) code = kErasureCodes.at(dice < 7 ? 0 : 1);
  code.CopyTo(request.mutable_policy()->mutable_code());
  if (dice > 0) request.mutable_policy()->set_after_ms(rng->Chance(0.8) ? 0 : 3000);
  const auto set = co_await fs->Change<proto::CodingResponse>(proto::CODING, request);
  co_return set ? Status() : Fail(set.error());
}

Task<bool> ReadFromAnyHolder(FileSystem* fs, std::string path, const std::string* content, Rng* rng) {
  const auto chunks = co_await fs->Chunks(std::move(path));
  if (!chunks || chunks->empty()) co_return true;
  const proto::ChunkLocation& chunk = chunks->front();
  if (chunk.replicas().empty() || chunk.length() == 0) co_return true;
  // The list also has stale replicas, for `chunk show`. No client asks those.
  const proto::ReplicaLocation& replica = chunk.replicas(static_cast<int>(rng->Below(chunk.replicas_size())));
  const proto::Hop& hop = replica.hop();
  if (!replica.readable() || hop.host().empty()) co_return true;
  proto::ReadRequest request;
  request.set_chunk(chunk.chunk());
  request.set_version(chunk.version());
  request.set_fragment(replica.fragment());
  request.set_offset(rng->Below(BlocksIn(chunk.length())) * kBlockSize);
  const uint64_t to_boundary = FragmentLayout::kPieceSize - (request.offset() % FragmentLayout::kPieceSize);
  request.set_length(static_cast<uint32_t>(std::min(to_boundary, 3 * kBlockSize)));
  Channel channel(fs->env(), Endpoint(hop.host(), static_cast<uint16_t>(hop.port())));
  const auto reply = co_await channel.Call(proto::READ, request.SerializeAsString(), Payload(), 30s);
  channel.Disconnect();
  proto::ReadResponse response;
  if (!reply || !response.ParseFromString(reply->body)) co_return true;
  // The network may corrupt the payload, so the checksums are what a client relies on.
  const std::string_view expected = std::string_view(*content).substr(0, chunk.length());
  uint64_t at = response.offset();
  for (const uint32_t crc : response.block_crcs()) {
    if (at >= expected.size() || crc != Crc32c(expected.substr(at, kBlockSize))) co_return false;
    at += kBlockSize;
  }
  co_return response.offset() == request.offset() && at > request.offset() &&
      response.readable_length() == chunk.length();
}

}  // namespace picket::sim
