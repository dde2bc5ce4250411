// For files that cannot be read whole. Ordinary reads already combine the intact blocks of damaged copies; these calls
// are for what is lost even so. Each makes its own connection to the cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "picket/client.h"

namespace picket::client {

struct LostRange {
  uint64_t offset = 0;
  uint64_t length = 0;      // 0: the rest of an open file, whose length is not known; no zeros stand for it
  bool may_return = false;  // a server that is down may have these bytes
};

// Whether SalvageFile may get further than a read that has failed like this.
inline bool IsDataLoss(const Error& error) {
  return error.kind == ErrorKind::kCorrupt || error.kind == ErrorKind::kUnavailable;
}

// Passes all bytes of the file to `take`, in order, with zeros for those that cannot be read, and returns these ranges.
// Every other byte has been verified. `file` is from Stat or Open: kConflict if its path names another file by now.
Result<std::vector<LostRange>> SalvageFile(const Options& options, const FileStatus& file,
                                           const std::function<Result<>(std::string_view bytes)>& take);

// Superusers only. Whether the sealed chunk with that ID has no valid replica, and too few fragments, on live servers.
Result<bool> ChunkNeedsMending(const Options& options, uint64_t chunk);
// Superusers only. Gives such a chunk new replicas from chunk `source` of another file, which may be deleted
// afterwards. That mends every file and snapshot that shares it. kConflict unless both have the same length and digest.
Result<> MendChunk(const Options& options, uint64_t chunk, uint64_t source);
// Superusers only. If the chunk is open and all its replicas are damaged, begins a lease recovery that takes them as
// they are, and returns true. Client::RecoverLease waits for its end. The file may then lack its last bytes.
Result<bool> RecoverDamagedChunk(const Options& options, uint64_t chunk);

}  // namespace picket::client
