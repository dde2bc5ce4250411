// A coded chunk as a chunkserver knows it, from the master or from a fragment's header. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "common/base/erasure/code.h"
#include "common/base/error.h"
#include "common/base/ids.h"
#include "proto/fragments.pb.h"

namespace picket::cs {

struct CodedChunk {
  struct Fragment {
    ChunkId id;
    std::optional<uint32_t> digest;  // unknown until it has been built, and in a header
  };

  // kInvalidArgument unless the result passes Check and the message lists every index once.
  static Result<CodedChunk> From(const proto::CodedChunk& message);
  void CopyTo(proto::CodedChunk* message) const;
  // kInvalidArgument unless the code is known and applies to the length, and the k + m IDs are distinct.
  Status Check() const;
  FragmentLayout layout() const { return {code, length}; }

  ChunkId chunk;
  Version version;
  uint64_t length = 0;
  uint32_t digest = 0;
  uint64_t chunk_size = 0;
  ErasureCode code;
  Version fragment_version;
  std::vector<Fragment> fragments;  // by index
  bool share_hosts = false;
  bool ignore_racks = false;
};

}  // namespace picket::cs
