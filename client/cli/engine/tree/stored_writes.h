// How a copy writes a file of the store that has holes, or that replaces one of the user's read-only files.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "client/cli/engine/copy/copy_rules.h"
#include "client/cli/engine/copy/local_file.h"
#include "client/cli/engine/copy/plan.h"
#include "picket/client.h"

namespace picket::cli {

// rsync replaces such a file, but the master wants write permission for that. It must go through WriteStored.
bool ReplacesOwnReadOnlyFile(const client::Client& client, const PlannedItem& file);

// Runs `write` so that its result becomes file.target. For a sparse file, the path that it gets is a temporary one that
// does not exist. Returns the length.
using WriteTo = std::function<client::Result<client::FileStatus>(const std::string& path)>;
client::Result<uint64_t> WriteStored(Context& context, client::Client& client, const CopyRules& rules,
                                     const PlannedItem& file, const WriteTo& write);

// Writes under a hidden name. The rename replaces one name atomically, and needs no right to the old file.
client::Result<client::FileStatus> WriteAndRename(client::Client& client, const std::string& path,
                                                  const WriteTo& write);

// `create` for a file that is streamed: a later run of the command takes over the session of a killed one.
client::CreateOptions WithWriterId(client::CreateOptions create, const CopyRules& rules, const Progress& progress);

inline constexpr uint64_t kMinChunkBytes = 1 << 20;

struct SparseSource {
  uint64_t length = 0;
  std::vector<ByteRange> data;  // in order
  std::function<client::Result<size_t>(uint64_t offset, void* into, size_t size)> read;
  std::function<client::Result<>()> check_unchanged;
  bool may_shrink_chunks = false;  // see ChunkSizeForHoles
};
// Creates `path`, writable for its owner, with only the data of `source`.
client::Result<client::FileStatus> WriteSparse(Context& context, client::Client& client, Progress& progress,
                                               const SparseSource& source, const std::string& path,
                                               client::CreateOptions create);

// Writes the data of `source` into an existing file, and gives that its length.
client::Result<client::FileStatus> WriteInto(Context& context, client::Client& client, Progress& progress,
                                             const SparseSource& source, const std::string& path,
                                             const client::Conditions& same);

// The store keeps a chunk from its start to its last byte of data. Returns the greatest chunk size up to `usual` that
// stores at most an eighth more than the smallest would.
uint64_t ChunkSizeForHoles(const std::vector<ByteRange>& data, uint64_t usual);

}  // namespace picket::cli
