// A sealed replica on this machine, read through a descriptor that its server has passed.
//
// I1202  Only whole blocks that match the checksums of the reader's version are returned. The file itself is not
//        trusted: it may since have been overwritten, truncated or damaged.
// Immutable, and so thread-safe.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <vector>

#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

struct LocalReplica {
  enum class Failure : uint8_t {
    kNotCached,
    kChanged,   // the server has reopened or deleted the replica
    kUnusable,  // a mismatch, a short read or an error
  };

  // Whether the range, which must not be empty, may be read now.
  bool Covers(uint64_t offset, uint64_t size, Mono now) const;
  // The size of the blocks that the range touches. REQUIRES: Covers, as does Read.
  size_t BlockBytes(uint64_t offset, uint64_t size) const;
  // The verified range, as a slice of `blocks`, which has BlockBytes. Does not block.
  std::expected<Buffer, Failure> Read(uint64_t offset, uint64_t size, const Buffer& blocks) const;

  std::shared_ptr<File> file;
  ServerId server;
  uint64_t length = 0;
  std::vector<uint32_t> block_crcs;
  uint64_t change_stamp = 0;
  Mono valid_until;
};

}  // namespace picket
