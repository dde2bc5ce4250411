// The checksum of a stored file, from the digests that the master has. A hole counts as the zeros that it reads as.
#pragma once

#include <cstdint>
#include <vector>

#include "picket/client.h"

namespace picket::cli {

// The CRC32C of one digest for each chunk-sized range of the file. `chunks` are the file's, and are sealed. Where a
// hole begins inside a block, that block is read. kConflict if a file with holes has changed since `file` was obtained.
client::Result<uint32_t> ChecksumOfChunks(client::Client& client, const client::FileStatus& file,
                                          const std::vector<client::ChunkInfo>& chunks);

}  // namespace picket::cli
