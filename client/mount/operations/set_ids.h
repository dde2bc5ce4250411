// The mount's part in clearing a file's set-ID bits (I946). The master decides when a write session opens. But all
// handles of the mount share one session, and the kernel leaves direct writes and O_TRUNC to the file system.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "client/mount/operations/write_back.h"
#include "client/mount/state/revalidation.h"

namespace picket::mount {

inline constexpr uint32_t kSetIdBits = 06000;

class SetIds {
 public:
  SetIds(Env& env, Attachment& attachment, NodeTable& nodes, Fence& fence, Revalidation& revalidation,
         WriteBack& write_back)
      : env_(env),
        attachment_(attachment),
        nodes_(nodes),
        fence_(fence),
        revalidation_(revalidation),
        write_back_(write_back) {}

  // Runs a change of content through a handle. If the writer may not keep the set-ID bits, they are cleared first.
  Task<Status> Change(const Caller& caller, const HandleRef& handle, WriteFlags flags, Task<Status> change);
  // The same for the truncation of an open.
  Task<Status> Change(const Caller& caller, const NodeRef& node, Task<Status> change);
  // Ends the session before a chmod sets such bits. Earlier writes then cannot clear them, and the next write opens a
  // new session, for which the master checks them again.
  Task<Status> BeforeSetting(Caller caller, NodeRef node, uint32_t mode);

 private:
  static constexpr size_t kMaxKnownUsers = 1024;
  static constexpr Nanos kKnownFor = 1min;

  struct KnownUser {
    bool superuser = false;
    Mono until;
  };

  bool IsOthersSession(const UserRef& user, const Node& node) const;
  bool Concerns(const UserRef& user, const Node& node) const;
  Task<Status> Run(Caller caller, NodeRef node, WriteFlags flags, bool holds_pages, Task<Status> change);
  Task<Status> LeaveSuperusersSession(UserRef user, NodeRef node);
  Task<Status> Clear(Caller caller, NodeRef node);
  Task<Result<bool>> IsSuperuser(Client client);

  Env& env_;
  Attachment& attachment_;
  NodeTable& nodes_;
  Fence& fence_;
  Revalidation& revalidation_;
  WriteBack& write_back_;
  std::map<NodeId, std::shared_ptr<FifoLock>> turns_;  // keeps a node's changes in order while one of them waits
  std::map<std::string, KnownUser> known_;
};

}  // namespace picket::mount
