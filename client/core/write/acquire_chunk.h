// How every kind of writer gets the first grant of a chunk, and which refusals it waits out. Runs on one executor.
#pragma once

#include <functional>
#include <optional>

#include "client/core/write/session_file.h"
#include "client/core/write/write_patience.h"

namespace picket {

struct WantedChunk {
  uint64_t index = 0;
  // For a chunk that exists; see ReopenRequest. Otherwise a new one is added.
  std::optional<proto::GrantRequest> reopen = std::nullopt;
  // The reopened chunk loses its replicas on the file's excluded servers.
  bool reopen_excludes = true;
  bool waits_out_safe_mode = false;
  // Too few live servers are waited for beyond PlacementPatience, but failing disks only as CheckDisks allows.
  bool waits_for_servers = false;
  // Only for a chunk that has several writers: what follows from a refusal, given what the others have done.
  std::function<Task<Result<proto::WriteGrant>>(Error)> join_others = nullptr;
};

// Asks until the chunk is granted, refused for good, or the writer's time is up.
Task<Result<proto::WriteGrant>> AcquireChunk(SessionFile* file, WritePatience* patience, WantedChunk wanted);

}  // namespace picket
