#include "client/mount/fuse/operations.h"

#include "client/mount/fuse/request.h"

namespace picket::fuse {
namespace {

constexpr unsigned kMaxBackgroundRequests = 64;  // read-ahead, write-back of mappings and asynchronous direct I/O

// Without WRITEBACK_CACHE, under which a fenced write would succeed, and without AUTO_INVAL_DATA.
void Negotiate(void* context, fuse_conn_info* connection) {
  auto& services = *static_cast<Services*>(context);
  unsigned wanted = FUSE_CAP_ASYNC_READ | FUSE_CAP_ASYNC_DIO | FUSE_CAP_PARALLEL_DIROPS | FUSE_CAP_ATOMIC_O_TRUNC |
                    FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS | FUSE_CAP_READDIRPLUS | FUSE_CAP_DONT_MASK |
                    FUSE_CAP_CACHE_SYMLINKS;
  // Users share the kernel's caches, so it checks permissions itself. By the mode alone it would refuse a user whom an
  // ACL admits, and admit one whom an ACL excludes.
  if (services.identity != Identity::kMountUser) wanted |= FUSE_CAP_POSIX_ACL;
  if (services.mount.sole_writer()) wanted &= ~static_cast<unsigned>(FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS);
  // After an asynchronous direct write, the kernel keeps the old pages that were read meanwhile. Nothing else would
  // drop them here.
  if (services.mount.sole_writer()) wanted &= ~static_cast<unsigned>(FUSE_CAP_ASYNC_DIO);
  services.opens_directories =
      !services.mount.sole_writer() || (connection->capable & FUSE_CAP_NO_OPENDIR_SUPPORT) == 0;
  connection->want = wanted & connection->capable;
  connection->max_write = Device::kMaxWriteBytes;
  connection->max_background = kMaxBackgroundRequests;
  services.env.Post(std::move(services.on_ready));
}

}  // namespace

fuse_lowlevel_ops Operations() {
  fuse_lowlevel_ops table{.init = Negotiate};
  AddNameOperations(&table);
  AddAttributeOperations(&table);
  AddFileOperations(&table);
  AddLockOperations(&table);
  AddDirectoryOperations(&table);
  AddXattrOperations(&table);
  return table;
}

}  // namespace picket::fuse
