// Brings what the mount and the kernel have cached of a node up to date with the master.
#pragma once

#include "client/mount/state/fence.h"

namespace picket::mount {

inline constexpr uint32_t kReadRight = 4;
inline constexpr uint32_t kWriteRight = 2;
inline constexpr uint32_t kExecuteRight = 1;

class Revalidation {
 public:
  Revalidation(Env& env, KernelCache& kernel, Attachment& attachment, NodeTable& nodes)
      : env_(env), kernel_(kernel), attachment_(attachment), nodes_(nodes) {}

  // Asks for the node's status. ESTALE if its file is gone.
  Task<Status> Fetch(UserRef user, NodeRef node);
  // Also finds a file that was removed, during its read grace. It needs the right to read.
  Task<Result<proto::GetFileResponse>> AskByInode(UserRef user, NodeRef node);
  // Asks a replica for the length of a file that another client is writing. A failure leaves the known length.
  Task<> Measure(UserRef user, NodeRef node);
  // After an open or a lock, whose answer had that revision of the master: reads see all that was flushed before it.
  // The caller must not hold the node's session_turn, because the kernel first writes dirty pages back.
  Task<> Revalidate(UserRef user, NodeRef node, uint64_t revision);
  // Drops the kernel's pages and size, unless they are current.
  Task<> DropStalePages(NodeRef node);
  // The kernel copies a write into its pages first, and keeps them if the write fails. Until they are dropped, an open
  // waits and a write-back is refused. The write itself must not wait, because it may hold a page.
  void DropRefusedWrite(const NodeRef& node);
  Task<> Invalidate(NodeId node, int64_t offset, int64_t length);
  // The master's decision, unless the status that it has just given to this user settles it.
  Task<Status> CheckRights(UserRef user, NodeRef node, uint32_t rights);

 private:
  Env& env_;
  KernelCache& kernel_;
  Attachment& attachment_;
  NodeTable& nodes_;
};

}  // namespace picket::mount
