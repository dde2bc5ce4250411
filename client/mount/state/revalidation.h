// Brings what the mount and the kernel have cached of a node up to date with the master.
#pragma once

#include "client/mount/state/fence.h"
#include "client/mount/state/metadata_cache.h"

namespace picket::mount {

class Revalidation {
 public:
  Revalidation(Env& env, KernelCache& kernel, Attachment& attachment, NodeTable& nodes, MetadataCache& cache)
      : env_(env), kernel_(kernel), attachment_(attachment), nodes_(nodes), cache_(cache) {}

  // Asks for the node's status. ESTALE if its file is gone.
  Task<Status> Fetch(const UserRef& user, const NodeRef& node) { return Adopt(user, node, cache_.AskStat(user, node)); }
  // The same, but a known answer will do.
  Task<Status> Renew(const Caller& caller, const NodeRef& node) {
    return Adopt(caller.user, node, cache_.Stat(caller.user, node));
  }
  // Also finds a file that was removed, during its read grace. It needs the right to read.
  Task<Result<proto::GetFileResponse>> AskByInode(UserRef user, NodeRef node);
  // Asks a replica for the length of a file that another client is writing. A failure leaves the known length.
  Task<> Measure(UserRef user, NodeRef node);
  // Makes reads see all that other clients have flushed before an open or a lock, whose response had that revision. The
  // caller must not hold the node's session_turn, because the kernel first writes dirty pages back.
  Task<> Revalidate(UserRef user, NodeRef node, uint64_t revision);
  // Drops the kernel's pages and size, unless they are current.
  Task<> DropStalePages(NodeRef node);
  // The kernel copies a write into its pages first, and keeps them if the write fails. Until they are dropped, an open
  // waits and a write-back is refused. The write itself must not wait, because it may hold a page.
  void DropRefusedWrite(const NodeRef& node);
  Task<> Invalidate(NodeId node, int64_t offset, int64_t length);
  // Asks the master whether the user has the rights, unless the user owns the file and its mode grants them.
  Task<Status> CheckRights(UserRef user, NodeRef node, uint32_t rights);

 private:
  Task<Status> Adopt(UserRef user, NodeRef node, Task<Answer<proto::FileStatus>> question);

  Env& env_;
  KernelCache& kernel_;
  Attachment& attachment_;
  NodeTable& nodes_;
  MetadataCache& cache_;
};

}  // namespace picket::mount
