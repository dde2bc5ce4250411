// Finds the chunks that were made after the restored metadata, and asks their servers what they know about them.
// The result is in memory, with about 200 bytes for each. Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "master/operations/disaster/adopt_chunks.h"
#include "master/operations/disaster/adopt_fragments.h"

namespace picket {

struct RecordlessChunk {
  Generation generation;  // the chunks that one write session made have the same
  uint64_t length = 0;
  std::optional<uint32_t> digest;  // of a sealed whole chunk
  InodeId inode;                   // none for a chunk of which there are only fragments
  uint64_t chunk_size = 0;         // 0: no server has described it
  std::optional<proto::CodedChunk> coded;
  std::vector<ChunkId> fragments;  // that are there
};
// A coded chunk is listed under its own ID, even if that has a record.
using RecordlessChunks = std::map<ChunkId, RecordlessChunk>;

class RecordlessSurvey {
 public:
  struct Tables {
    const ChunkTable& chunks;
    const LocationMap& locations;
    const ServerTable& servers;
    Orders& orders;
    const ChunkAdopter& adopter;
    FragmentAdopter& fragments;
  };
  RecordlessSurvey(Env& env, Tables tables) : env_(env), t_(tables) {}

  Task<Result<RecordlessChunks>> Find();
  // Whether the first bytes of a whole chunk are the content of that sealed one.
  Task<bool> BeginsWith(ChunkId chunk, record::Chunk prefix);

 private:
  Task<Status> AddPage(std::vector<ChunkId> ids, RecordlessChunks* found);
  // The replica with the highest version among those that can be read.
  std::optional<Replica> Newest(ChunkId chunk) const;
  Task<Result<proto::DescribeFragmentsResponse>> Ask(ServerId server, const std::vector<ChunkId>& ids, uint64_t prefix);

  Env& env_;
  const Tables t_;
};

}  // namespace picket
