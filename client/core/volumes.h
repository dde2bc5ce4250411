// The calls on volumes (docs/protocol/volumes.md).
#pragma once

#include <optional>
#include <string>

#include "client/core/file_system.h"
#include "proto/attachments.pb.h"
#include "proto/volumes.pb.h"

namespace picket::volumes {

Task<Result<proto::VolumeResponse>> Call(FileSystem* files, proto::VolumeRequest request);

// Sends an ATTACH with a volume until it succeeds. It waits out other holders and outages for `wait`. `asked` receives
// the time from which the lease counts.
Task<Result<proto::AttachResponse>> Attach(FileSystem* files, proto::AttachRequest request, Nanos wait, Mono* asked);

// An incomplete clone is taken from whoever fills it, who may have been killed. Its temporary snapshot goes too.
Task<Result<proto::VolumeResponse>> Remove(FileSystem* files, std::string name);

struct CloneSpec {
  std::string source;
  std::string snapshot;  // empty: a temporary one is taken
  std::string name;
  uint64_t size = 0;                // 0: that of the source
  std::optional<bool> shared = {};  // not set: as the source
};

// The new volume shares its chunks with the snapshot, and can be used only when this has succeeded. After a failure it
// is removed. If that fails too, the same call completes it later.
Task<Result<proto::VolumeResponse>> Clone(FileSystem* files, CloneSpec spec);

}  // namespace picket::volumes
