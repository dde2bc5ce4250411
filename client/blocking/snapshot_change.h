// A change in the master's snapshot diff, as the public library's structure.
#pragma once

#include "client/core/snapshot_calls.h"
#include "picket/client.h"

namespace picket::client {

inline SnapshotChange PublicChange(const proto::SnapshotChange& change) {
  return {static_cast<SnapshotChange::Kind>(change.kind()), change.path(), change.target(), change.directory()};
}

}  // namespace picket::client
