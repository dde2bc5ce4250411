// One volume as a request finds it, and the rules for its name, its grants and who may do what with it.
// Runs on the master's executor.
#pragma once

#include <string>
#include <string_view>

#include "master/metadata/namespace/namespace.h"

namespace picket {

inline constexpr size_t kMaxVolumeNameBytes = 128;
inline constexpr size_t kMaxGrantTextBytes = 256;  // of an ID and of a host

// True until the next suspension.
struct FoundVolume {
  std::string name;
  InodeId id;  // of its guarded directory
  Entry top;   // /volumes/NAME
  Entry lock;
  record::Guard row;

  const record::Guard::Volume& state() const { return row.volume(); }
  const record::Guard::Volume::Grant* FindGrant(std::string_view grant_id) const;
  // kNotFound if it was removed, and kConflict while it is an incomplete clone.
  Status CheckReady() const;
};

Status CheckVolumeName(std::string_view name);
// `what` names the field.
Status CheckGrantText(std::string_view what, std::string_view text);

// The caller must be able to enter /volumes/NAME, unless it is null. It also finds a volume that was removed.
Result<FoundVolume> FindVolume(const Namespace& names, const proto::Caller* caller, std::string_view name);

// To resize or remove it. `what` completes "may not ...".
Status CheckOwnsVolume(const Namespace& names, const proto::Caller& caller, const FoundVolume& volume,
                       std::string_view what);
// To run on it, grant it and revoke it: the right to write its lock file.
Status CheckMayHoldVolume(const Namespace& names, const proto::Caller& caller, const FoundVolume& volume);

}  // namespace picket
