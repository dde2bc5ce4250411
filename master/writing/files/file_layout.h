// How a file's bytes are stored.
#pragma once

#include <cstdint>

namespace picket {

struct FileLayout {
  uint32_t replication = 0;
  uint64_t chunk_size = 0;  // bytes
  bool operator==(const FileLayout&) const = default;
};

}  // namespace picket
