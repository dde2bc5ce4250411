// The metadata of a master that has been in use: files with sealed chunks, written by the master's own tables.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/erasure/code.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "master/metadata/store/meta_store.h"

namespace picket::bench {

// Which chunks there are, and on which servers: known to the metadata and to the servers alike.
struct Shape {
  uint64_t chunks = 0;
  uint64_t servers = 0;
  uint64_t replication = 3;
  bool coded = false;  // every chunk, with kCode
  uint64_t chunks_per_file = 100;

  static constexpr ErasureCode kCode{.data = 6, .parity = 3};
  static constexpr uint64_t kFilesPerDirectory = 1000;
  static constexpr uint64_t kChunkSize = 64 << 20;
  // Every chunk is all zeros.
  static const std::string& CrcTable();
  static uint32_t Digest();
  // Chunks are numbered from 1 in the first epoch; all are sealed and full.
  static ChunkId Chunk(uint64_t number) { return ChunkId(uint64_t{1} << 32 | number); }
  static constexpr Version kVersion{1, 1};
  static constexpr Generation kGeneration{1, 1};

  static std::string Directory(uint64_t number) { return "/bench/d" + std::to_string(number / kFilesPerDirectory); }
  static std::string File(uint64_t number) { return "f" + std::to_string(number); }
  uint64_t files() const { return (chunks + chunks_per_file - 1) / chunks_per_file; }
  uint64_t Fragment(uint64_t chunk, uint32_t index) const { return chunks + (chunk - 1) * kCode.fragments() + index + 1; }
  uint64_t last() const { return coded ? Fragment(chunks, kCode.fragments() - 1) : chunks; }
  uint64_t LengthOf(uint64_t number) const {
    if (number <= chunks) return kChunkSize;
    return FragmentLayout(kCode, kChunkSize).FragmentLength(static_cast<uint32_t>((number - chunks - 1) % kCode.fragments()));
  }
  // The next chunk above `number` that the server has: of those of one remainder modulo the servers, the first replica
  // is on the server with that number, the others are as far apart as can be.
  // Of coded chunks it has fragments instead, which are numbered after all chunks and dealt out in turn.
  uint64_t Next(uint64_t server, uint64_t number) const {
    if (coded) {
      const uint64_t first = std::max(number, chunks) + 1;
      return first + (server + servers - first % servers) % servers;
    }
    uint64_t next = UINT64_MAX;
    for (uint64_t replica = 0; replica < replication; ++replica) {
      const uint64_t remainder = (server + servers - replica * (servers / replication)) % servers;
      next = std::min(next, number + 1 + (remainder + servers - (number + 1) % servers) % servers);
    }
    return next;
  }
};

// Must live until the environment's teardown.
class MetadataMaker {
 public:
  explicit MetadataMaker(Env& env);
  ~MetadataMaker();

  // Makes `dir` a master's and fills it. Durable on return.
  Task<Status> Make(std::string dir, Shape shape);

 private:
  struct Tables;
  Task<Status> MakeDirectories(Shape shape);
  // Empties the database into taken_out_.
  Task<Status> TakeOutRows();
  Task<Status> WriteTable(std::string_view table, Shape shape);
  void AddName(uint64_t number, const Shape& shape, Batch* batch);
  void AddChunks(uint64_t number, const Shape& shape, Batch* batch);

  Env& env_;
  std::unique_ptr<Tables> tables_;
  std::map<std::string, std::string> taken_out_;  // and not yet written again
  std::vector<InodeId> directories_;
};

}  // namespace picket::bench
