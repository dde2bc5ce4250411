// The mounts of a cluster, as the master knows them. See docs/protocol/mount.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "picket/client.h"

namespace picket::client {

struct MountInfo {
  uint64_t attachment = 0;  // the mount's lease; a token like a generation
  std::string principal;    // the user, or the host that acts for users
  std::string address;      // from which it attached
  std::string mount_point;  // as the mount states it
  std::string root;         // the same
  int64_t renewed_ms_ago = 0;
  bool ending = false;  // it is fenced, and its sessions are being recovered
  uint64_t sessions = 0;
  uint64_t locks = 0;
  uint64_t kept_files = 0;  // unlinked, and still open
};

// The caller's own mounts; for a superuser, all.
Result<std::vector<MountInfo>> ListMounts(const Options& options = {});

// Ends an attachment. On return the master refuses its changes; its sessions and locks are released in the background.
// kNotFound; kPermissionDenied unless the caller is its user or a superuser.
Result<void> DetachMount(const Options& options, uint64_t attachment);

}  // namespace picket::client
