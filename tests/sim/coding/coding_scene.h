// A scene for erasure coding. Every server is a host of its own. Files have the bytes of Scene::ExpectFile.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/erasure/code.h"
#include "proto/coding.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {

class CodingScene : public Scene {
 protected:
  static constexpr uint64_t kMiB = 1 << 20;
  static constexpr ErasureCode kRs21{.data = 2, .parity = 1};
  static constexpr ErasureCode kRs32{.data = 3, .parity = 2};
  static constexpr ErasureCode kRs63{.data = 6, .parity = 3};
  static constexpr ErasureCode kNoCode{};
  static constexpr const char* kDirectory = "/cold";
  static constexpr const char* kFile = "/cold/f";

  // One rack, and short waits for repair and clean-up. Change what the test needs: `racks`, `masters`, `master`, or
  // `prepare = Securing(...)`.
  static Cluster::Shape Servers(size_t count);
  // Creates kDirectory, without a policy.
  explicit CodingScene(const Cluster::Shape& shape = Servers(6), uint64_t seed = 11);

  // A closed file with three replicas. Returns its first chunk.
  ChunkId PutFile(uint64_t size, const std::string& path = kFile, uint64_t chunk_size = 4 * kMiB);
  // A policy that converts at once.
  static proto::CodingPolicy PolicyOf(ErasureCode code);
  Result<proto::CodingResponse> TrySetPolicy(const proto::CodingPolicy& policy,
                                             const std::string& directory = kDirectory);
  void SetPolicy(ErasureCode code, const std::string& directory = kDirectory);
  // PutFile, SetPolicy and AwaitHealthy.
  ChunkId CodedFile(ErasureCode code, uint64_t size, const std::string& path = kFile, uint64_t chunk_size = 4 * kMiB);

  // Checks `done` once a simulated second, so it may call Do.
  bool Eventually(const std::function<bool()>& done, Nanos limit = 10min);
  bool IsCoded(const std::string& path = kFile, uint64_t index = 0);
  bool AwaitCoded(const std::string& path = kFile, uint64_t index = 0, Nanos limit = 10min);
  // The chunk is coded, each fragment is on exactly one running server, and none of those has a whole replica.
  bool IsHealthy(const std::string& path = kFile, uint64_t index = 0);
  bool AwaitHealthy(const std::string& path = kFile, uint64_t index = 0, Nanos limit = 10min);

  // The ID of the chunk's fragment with that index.
  static ChunkId FragmentId(const proto::ChunkLocation& chunk, uint32_t fragment);
  // The servers, running or not, whose disks have a sealed replica of this chunk or fragment.
  std::vector<size_t> OnDisks(ChunkId id) const;
  // The first running server that has the fragment on its disk.
  size_t HolderOf(uint32_t fragment, const std::string& path = kFile, uint64_t index = 0);
  // Kills the server. It stays down until Revive.
  void Destroy(size_t i) { cluster_.Stop(server(i)); }
  void Revive(size_t i) { cluster_.Boot(&server(i)); }
  // Flips a bit at that offset of the replica's data file.
  void Corrupt(size_t i, ChunkId id, uint64_t offset);
  // How often the product has reached that Env::Reached.
  uint64_t Marks(const std::string& mark) const;

 private:
  std::vector<size_t> OnRunningServers(ChunkId id);
};

}  // namespace picket::sim
