// What directories say for everything below them that does not say otherwise: the replication and chunk size of new
// files, and how long the trash keeps what is deleted. Pure, but that it reads the tree.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/error.h"
#include "master/namespace/namespace.h"

namespace picket {

struct DirectoryDefaults {
  uint32_t replication = 0;  // 0: no directory says
  uint64_t chunk_size = 0;
  std::optional<uint64_t> trash_retention_ms;
};

// For what is in `directory`: each from the nearest one that says it, itself included.
Result<DirectoryDefaults> DefaultsIn(const Namespace& names, Entry directory);

}  // namespace picket
