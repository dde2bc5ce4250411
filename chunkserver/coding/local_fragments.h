// The fragments on this server, as a client's request reaches them. The request names a chunk, and its token is for
// that chunk, so a fragment is opened only if its header names the same chunk and version (I373).
// Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <memory>

#include "chunkserver/coding/fragment_header.h"
#include "chunkserver/coding/replica_source.h"
#include "chunkserver/fence/recent_cache.h"
#include "common/env/net.h"

namespace picket::cs {

struct OpenFragment {
  // Whether it is the data fragment that has this byte of the chunk.
  bool Stores(uint64_t offset) const { return header->of.layout().FragmentAt(offset) == header->index; }
  // Where that byte is in the replica. REQUIRES: it is in this fragment, or is its end.
  uint64_t PositionOf(uint64_t offset) const;

  LockedReplica locked;
  std::shared_ptr<const FragmentHeader> header;
};

class LocalFragments {
 public:
  static constexpr size_t kMaxHeaders = 2048;  // each has 4 KiB for a chunk of 64 MiB

  LocalFragments(ReplicaStore& store, ReplicaSource& source) : store_(store), source_(source), headers_(kMaxHeaders) {}

  // Takes the fragment's lock. kCorrupt with kWrongFragment: the replica is not a fragment of that chunk at that
  // version. A fragment whose header is damaged is marked corrupt.
  Task<Result<OpenFragment>> Open(ChunkId fragment, ChunkId chunk, Version version, DiskUser user = {});
  // The chunk's bytes from `begin` to `end`, for sendfile. They are whole blocks that the fragment stores. The
  // replica is marked corrupt if it is too short, or if its own checksums are not the chunk's.
  Task<Result<Payload>> Slice(const OpenFragment* fragment, uint64_t begin, uint64_t end);

 private:
  struct Parsed {
    InstanceId instance;
    std::shared_ptr<const FragmentHeader> header;
  };
  Task<Result<FragmentHeader>> ReadHeader(ReplicaPtr replica);

  ReplicaStore& store_;
  ReplicaSource& source_;
  RecentCache<ChunkId, Parsed> headers_;
};

}  // namespace picket::cs
