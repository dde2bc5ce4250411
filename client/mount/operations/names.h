// Looks up, makes, removes and renames directory entries. Each change is durable on return.
#pragma once

#include <string>

#include "client/mount/state/kept_releases.h"
#include "client/mount/state/lock_holders.h"
#include "client/mount/state/revalidation.h"
#include "proto/links.pb.h"

namespace picket::mount {

// ENAMETOOLONG, or EILSEQ for a name that is not UTF-8.
Status CheckEntryName(const std::string& name);

class Names {
 public:
  Names(Env& env, const Options& options, Attachment& attachment, NodeTable& nodes, Fence& fence, MetadataCache& cache,
        Revalidation& revalidation, const LockHolders& holders, KeptReleases& releases)
      : env_(env),
        options_(options),
        attachment_(attachment),
        nodes_(nodes),
        fence_(fence),
        cache_(cache),
        revalidation_(revalidation),
        holders_(holders),
        releases_(releases) {}

  // Asks the master, which also confirms the route to the parent.
  Task<Result<Entry>> Lookup(Caller caller, NodeId parent, std::string name, proto::Route route = {});
  // Completes a lookup that has its answer.
  Task<Result<Entry>> Enter(Caller caller, NodeRef parent, std::string name, Answer<proto::FileStatus> answer);
  Task<Result<Entry>> Mknod(Caller caller, NodeId parent, std::string name, NewNode made, std::string target);
  Task<Result<Entry>> Mkdir(Caller caller, NodeId parent, std::string name, NewNode made);
  // If that name is a directory which S3 would remove with its last object, asks the master to keep it.
  Task<> KeepFromPruning(Caller caller, NodeRef parent, std::string name);
  Task<Result<Entry>> Link(Caller caller, NodeId node, NodeId parent, std::string name);
  // With `only_inode`, ESTALE if the name leads to another one.
  Task<Status> Remove(Caller caller, NodeId parent, std::string name, proto::FileType type, uint64_t only_inode = 0);
  Task<Status> Rename(Caller caller, NodeId parent, std::string name, NodeId new_parent, std::string new_name,
                      bool no_replace);

  // The directory, if the caller may change that entry of it.
  Result<NodeRef> ParentToChange(const Caller& caller, NodeId parent, const std::string& name) const;
  // Sets the path, mode, owner and group of a request that creates something.
  template <class Request>
  Request NewRequest(const Caller& caller, const Node& parent, const std::string& name, const NewNode& made) {
    const CallContext& call = attachment_.As(caller.user)->call();
    Request request;
    request.set_path(parent.PathOf(name));
    request.set_mode(made.mode & ~made.umask & 07777);
    request.set_umasked_bits(made.mode & made.umask & 0777);
    const bool numeric = attachment_.in_volume() && caller.user;
    request.set_owner(numeric ? caller.user->name : call.user);
    request.set_group(numeric ? caller.user->group : call.group);
    return request;
  }
  // Enters what the master has just created.
  NodeRef Added(const NodeRef& parent, const std::string& name, proto::FileStatus status, uint64_t revision);

  // Returns when no call is removing a name of the node. One that began before an open does not keep the file.
  Task<> AwaitRemovals(NodeRef node);
  // Has the master delete a file that it keeps for this mount, unless it is still open.
  Task<> ReleaseIfUnused(NodeRef node);

 private:
  class Removal;
  // The name no longer leads to `node`, which may be null.
  Task<> Removed(NodeRef node, bool asked_to_keep, uint64_t kept_inode, Client client);

  Env& env_;
  const Options& options_;
  Attachment& attachment_;
  NodeTable& nodes_;
  Fence& fence_;
  MetadataCache& cache_;
  Revalidation& revalidation_;
  const LockHolders& holders_;
  KeptReleases& releases_;
  Signal removal_ended_{env_};
};

}  // namespace picket::mount
