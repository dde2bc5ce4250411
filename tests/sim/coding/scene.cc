#include <algorithm>
#include <string>
#include <vector>

#include "tests/sim/coding/coding_scene.h"
#include "tests/sim/workloads/streamed_file.h"

namespace picket::sim {

Cluster::Shape CodingScene::Servers(size_t count) {
  Cluster::Shape shape{.chunkservers = count, .clients = 0, .racks = 1};
  shape.master.dead_after = 20s;
  shape.master.repair_grace = 5s;
  shape.master.excess_settle = 5s;
  shape.master.stale_settle = 10s;
  shape.master.orphan_grace = 1min;
  shape.master.gc_settle = 5s;
  return shape;
}

CodingScene::CodingScene(const Cluster::Shape& shape, uint64_t seed) : Scene(shape, seed) {
  EXPECT_TRUE(Do(fs_->Mkdir(kDirectory, false, 0755)));
}

ChunkId CodingScene::PutFile(uint64_t size, const std::string& path, uint64_t chunk_size) {
  const auto written =
      Do(WriteStreamed(fs_.get(), path, PatternBuffer(1, 0, size), {.replication = 3, .chunk_size = chunk_size}));
  EXPECT_TRUE(written) << written.error().ToString();
  return ChunkId(Chunk(0, path).chunk());
}

proto::CodingPolicy CodingScene::PolicyOf(ErasureCode code) {
  proto::CodingPolicy policy;
  code.CopyTo(policy.mutable_code());
  policy.set_after_ms(0);
  return policy;
}

Result<proto::CodingResponse> CodingScene::TrySetPolicy(const proto::CodingPolicy& policy,
                                                        const std::string& directory) {
  proto::CodingRequest request;
  request.set_path(directory);
  request.set_action(proto::CodingRequest::SET);
  *request.mutable_policy() = policy;
  return Do(fs_->Change<proto::CodingResponse>(proto::CODING, request));
}

void CodingScene::SetPolicy(ErasureCode code, const std::string& directory) {
  const auto set = TrySetPolicy(PolicyOf(code), directory);
  ASSERT_TRUE(set) << set.error().ToString();
}

ChunkId CodingScene::CodedFile(ErasureCode code, uint64_t size, const std::string& path, uint64_t chunk_size) {
  const ChunkId chunk = PutFile(size, path, chunk_size);
  SetPolicy(code, path.substr(0, std::max<size_t>(path.rfind('/'), 1)));
  for (uint64_t index = 0; index * chunk_size < size; ++index) {
    if (!FragmentLayout::Applies(code, std::min(chunk_size, size - (index * chunk_size)))) continue;
    EXPECT_TRUE(AwaitHealthy(path, index)) << "chunk " << index << ": " << Chunk(index, path).DebugString();
  }
  return chunk;
}

bool CodingScene::Eventually(const std::function<bool()>& done, Nanos limit) {
  for (const Nanos end = world_.now() + limit; world_.now() < end && !world_.failed(); world_.RunFor(1s)) {
    if (done()) return true;
  }
  return false;
}

bool CodingScene::IsCoded(const std::string& path, uint64_t index) {
  const auto chunks = Do(fs_->Chunks(path));
  return chunks && index < chunks->size() && (*chunks)[index].has_coding();
}

bool CodingScene::AwaitCoded(const std::string& path, uint64_t index, Nanos limit) {
  return Eventually([&] { return IsCoded(path, index); }, limit);
}

bool CodingScene::IsHealthy(const std::string& path, uint64_t index) {
  if (!IsCoded(path, index)) return false;
  const proto::ChunkLocation chunk = Chunk(index, path);
  return OnRunningServers(ChunkId(chunk.chunk())).empty() &&
         std::ranges::all_of(chunk.coding().fragments(), [&](const proto::Coding::Fragment& fragment) {
           const std::vector<size_t> holders = OnRunningServers(ChunkId(fragment.id()));
           return holders.size() == 1 && std::ranges::any_of(chunk.replicas(), [&](const auto& replica) {
                    return replica.fragment() == fragment.id() && replica.readable() &&
                           replica.hop().server() == cluster_.server_id(holders[0]).value;
                  });
         });
}

bool CodingScene::AwaitHealthy(const std::string& path, uint64_t index, Nanos limit) {
  return Eventually([&] { return IsHealthy(path, index); }, limit);
}

ChunkId CodingScene::FragmentId(const proto::ChunkLocation& chunk, uint32_t fragment) {
  const auto found = std::ranges::find(chunk.coding().fragments(), fragment, &proto::Coding::Fragment::index);
  if (found != chunk.coding().fragments().end()) return ChunkId(found->id());
  ADD_FAILURE() << "the chunk has no fragment " << fragment;
  return {};
}

std::vector<size_t> CodingScene::OnDisks(ChunkId id) const {
  std::vector<size_t> servers;
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    const auto replicas = cluster_.ReplicasOf(i);
    const auto found = replicas.find(id);
    if (found != replicas.end() && found->second.slot.state == cs::ReplicaState::kSealed) servers.push_back(i);
  }
  return servers;
}

std::vector<size_t> CodingScene::OnRunningServers(ChunkId id) {
  std::vector<size_t> servers = OnDisks(id);
  std::erase_if(servers, [this](size_t i) { return !server(i).alive(); });
  return servers;
}

size_t CodingScene::HolderOf(uint32_t fragment, const std::string& path, uint64_t index) {
  const std::vector<size_t> servers = OnRunningServers(FragmentId(Chunk(index, path), fragment));
  if (!servers.empty()) return servers.front();
  ADD_FAILURE() << "no running server has fragment " << fragment;
  return 0;
}

void CodingScene::Corrupt(size_t i, ChunkId id, uint64_t offset) {
  cluster_.checker().OnDamage(cluster_.server_id(i));
  server(i).disk().FlipBit(FileOf(id, "data"), offset, 0);
}

uint64_t CodingScene::Marks(const std::string& mark) const {
  const auto found = world_.marks().find(mark);
  return found == world_.marks().end() ? 0 : found->second;
}

}  // namespace picket::sim
