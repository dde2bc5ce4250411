// Looks up, makes, removes and renames directory entries. Each change is durable on return.
#pragma once

#include <string>

#include "client/mount/state/kept_releases.h"
#include "client/mount/state/revalidation.h"
#include "proto/links.pb.h"

namespace picket::mount {

// ENAMETOOLONG, or EILSEQ for a name that is not UTF-8.
Status CheckEntryName(const std::string& name);

class Names {
 public:
  using Question = MetadataCache::Question;

  Names(Env& env, const Options& options, Attachment& attachment, NodeTable& nodes, Fence& fence, MetadataCache& cache,
        NameLease& lease, LostNames& lost_names, Revalidation& revalidation, KeptReleases& releases)
      : env_(env),
        options_(options),
        attachment_(attachment),
        nodes_(nodes),
        fence_(fence),
        cache_(cache),
        lease_(lease),
        lost_names_(lost_names),
        revalidation_(revalidation),
        releases_(releases) {}

  Task<Result<Entry>> Lookup(Caller caller, NodeId parent, std::string name);
  // Nothing unless the name is promised, and has been looked up a moment ago.
  std::optional<Entry> LookupAtOnce(NodeId parent, const std::string& name);
  Task<Result<Entry>> Mknod(Caller caller, NodeId parent, std::string name, NewNode made, std::string target);
  Task<Result<Entry>> Mkdir(Caller caller, NodeId parent, std::string name, NewNode made);
  Task<Result<Entry>> Link(Caller caller, NodeId node, NodeId parent, std::string name);
  Task<Status> Remove(Caller caller, NodeId parent, std::string name, proto::FileType type);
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
  // Makes the directory again if it was pruned.
  Task<Status> Revive(Caller caller, NodeRef directory);
  // Call it before a request that adds a name. It also revives the parent.
  Task<Result<Question>> BeginAddition(Caller caller, NodeRef parent);
  // Call it with the response to that request. Returns the node of what the master has created.
  template <class Response>
  Result<NodeRef> Added(const Caller& caller, const Question& question, const std::string& name,
                        const Result<Response>& answer) {
    if (answer) return Enter(caller, question, name, answer->status(), answer->revision(), answer->promises());
    cache_.Forget(*question.directory, name);
    return Fail(answer.error());
  }
  Entry EntryOf(const Caller& caller, const Node& parent, const std::string& name, Node& node) {
    return cache_.EntryOf(caller.user, parent, name, node);
  }
  // The master has shown that the name no longer leads to the node.
  void NoteReplaced(Node& parent, const std::string& name, const NodeRef& node);

  // Returns when no call is removing a name of the node. An open must wait for that, because a removal that began
  // earlier has not asked the master to keep the file.
  Task<> AwaitRemovals(NodeRef node);
  // Has the master delete a file that it keeps for this mount, unless it is still open.
  Task<> ReleaseIfUnused(NodeRef node);

 private:
  class Removal;
  Task<Result<Entry>> Found(Caller caller, NodeRef parent, std::string name, Answer<proto::FileStatus> answer);
  NodeRef Enter(const Caller& caller, const Question& question, const std::string& name,
                const proto::FileStatus& status, uint64_t revision, const proto::Promises& granted);
  template <class Response, class Request>
  Task<Result<Entry>> Add(Caller caller, NodeRef parent, std::string name, proto::Method method, Request request);
  // Applies the answer to the known answers and to `moved`, which may be null.
  void NoteRenamed(const Caller& caller, const Question& from, const std::string& name, const Question& to,
                   const std::string& new_name, const proto::RenameResponse& answer, const NodeRef& moved);
  // The name no longer leads to `node`, which may be null.
  Task<> Removed(NodeRef node, bool asked_to_keep, uint64_t kept_inode, Client client);

  Env& env_;
  const Options& options_;
  Attachment& attachment_;
  NodeTable& nodes_;
  Fence& fence_;
  MetadataCache& cache_;
  NameLease& lease_;
  LostNames& lost_names_;
  Revalidation& revalidation_;
  KeptReleases& releases_;
  Signal removal_ended_{env_};
};

}  // namespace picket::mount
