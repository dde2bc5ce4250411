// Lets sync(2) and syncfs(2) reach the mount. Since FUSE 7.47, Linux offers that to a mount that root has started.
// Debian's libfuse knows neither the flag nor the request, so these functions edit its messages. Pure.
#pragma once

#include <linux/fuse.h>

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace picket::fuse {

// FUSE_HAS_SYNCFS, which is bit 44 of the flags of INIT.
inline constexpr uint32_t kSyncFsInFlags2 = 1U << (44 - 32);
// No directory has this handle. An FSYNCDIR with it stands for a SYNCFS.
inline constexpr uint64_t kWholeFileSystem = UINT64_MAX;

inline void AskForSyncFs(const fuse_init_in& offered, fuse_init_out* reply) {
  if ((offered.flags & FUSE_INIT_EXT) == 0 || (offered.flags2 & kSyncFsInFlags2) == 0) return;
  reply->flags |= FUSE_INIT_EXT;
  reply->flags2 |= kSyncFsInFlags2;
}

// Turns a SYNCFS into an FSYNCDIR, which libfuse dispatches and lets signals interrupt. Returns the new size.
// REQUIRES: `request` has room for that.
inline size_t SyncFsAsFsyncDir(void* request) {
  struct {
    fuse_in_header header;
    fuse_fsync_in body;
  } message{};
  std::memcpy(&message.header, request, sizeof message.header);
  message.header.opcode = FUSE_FSYNCDIR;
  message.header.len = sizeof message;
  message.body.fh = kWholeFileSystem;
  std::memcpy(request, &message, sizeof message);
  return sizeof message;
}

}  // namespace picket::fuse
