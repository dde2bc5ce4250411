// Erasure coding: the policies of directories, and what coded chunks take.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace picket::client {

// For the sealed chunks of all files below a directory, including existing ones. The nearest policy decides.
struct CodingPolicy {
  // "rs-6-3", "rs-3-2", "rs-10-4", "rs-2-1" (superusers only), or "none", which converts coded chunks back to replicas.
  std::string code;
  std::optional<uint64_t> after_ms = {};  // how old a file's mtime must be; unset: the cluster's default
  // For clusters that are too small otherwise (superusers only). The code has m parity fragments.
  bool share_hosts = false;   // up to m fragments of a chunk may be on one host
  bool ignore_racks = false;  // more than m fragments of a chunk may be in one rack
};

// The policy that applies to a path.
struct CodingInfo {
  std::optional<CodingPolicy> policy;  // unset: no directory has one
  std::string directory;               // whose policy it is
  std::string warning;                 // what the cluster lacks for it; then nothing is converted
};

struct CodingTotals {
  uint64_t chunks = 0;
  uint64_t bytes = 0;             // of their content
  uint64_t fragment_bytes = 0;    // that their fragments take
  uint64_t replicated_bytes = 0;  // that they would take at their replication factors

  uint64_t saved_bytes() const { return replicated_bytes > fragment_bytes ? replicated_bytes - fragment_bytes : 0; }
};

// How far chunks are stored as their policies say.
struct CodingProgress {
  CodingTotals coded = {};
  uint64_t chunks_to_encode = 0;  // now, or once their files are closed and old enough
  uint64_t bytes_to_encode = 0;
  uint64_t chunks_to_decode = 0;
  uint64_t bytes_to_decode = 0;
  uint64_t chunks_with_replicas = 0;  // coded, and their whole replicas have not been removed yet
  std::string waiting_for = {};       // why one of these chunks is not converted now; empty: all are just queued

  bool finished() const { return chunks_to_encode + chunks_to_decode + chunks_with_replicas == 0; }
  // For the pages of Client::Fsck.
  void Add(const CodingProgress& more);
};

// The master's conversion between replicas and fragments. The counts are of chunks, since it started.
struct ConversionInfo {
  std::string state = {};  // "running", or what keeps the master from it
  uint64_t running = 0;
  uint64_t encoded = 0;
  uint64_t decoded = 0;
  uint64_t failed = 0;
  std::string last_failure = {};
  std::optional<CodingProgress> progress = {};  // of the whole cluster, as last counted
};

struct FragmentInfo {
  uint32_t index = 0;  // the data fragments come first
  uint64_t id = 0;
  uint64_t length = 0;  // as stored, with its header
};
// Of a coded chunk. It can be read from any `data` of its fragments.
struct ChunkCoding {
  std::string code;
  uint32_t data = 0;
  uint32_t parity = 0;
  std::vector<FragmentInfo> fragments;  // by index
};

}  // namespace picket::client
