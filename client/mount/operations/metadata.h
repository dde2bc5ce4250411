// A node's attributes, extended attributes, ACL and access rights, and the space of the mount.
#pragma once

#include <string>
#include <vector>

#include "client/mount/operations/files.h"
#include "client/mount/state/rights_change.h"

namespace picket::mount {

class Metadata {
 public:
  Metadata(Env& env, Attachment& attachment, NodeTable& nodes, Handles& handles, Fence& fence, MetadataCache& cache,
           Revalidation& revalidation, WriteBack& write_back, Lengths& lengths, Files& files, SetIds& set_ids,
           Room& room)
      : env_(env),
        attachment_(attachment),
        nodes_(nodes),
        handles_(handles),
        fence_(fence),
        cache_(cache),
        revalidation_(revalidation),
        write_back_(write_back),
        lengths_(lengths),
        files_(files),
        set_ids_(set_ids),
        room_(room) {}

  Task<Result<Attributes>> Get(Caller caller, NodeId id);
  Task<Result<Attributes>> Set(Caller caller, NodeId id, AttributeChange change);
  Task<Status> Access(Caller caller, NodeId id, uint32_t rights);
  Task<Result<std::string>> ReadLink(NodeId id);
  Task<Result<Space>> StatFileSystem(Caller caller);

  Task<Result<std::string>> GetXattr(Caller caller, NodeId id, std::string name);
  Task<Result<std::vector<std::string>>> ListXattrs(Caller caller, NodeId id);
  Task<Status> ChangeXattr(Caller caller, NodeId id, std::string name, std::optional<std::string> value,
                           XattrMode mode);
  Task<Result<proto::Acl>> GetAcl(Caller caller, NodeId id);
  Task<Status> SetAcl(Caller caller, NodeId id, bool defaults, proto::Acl entries);

 private:
  Task<Status> SetSize(Caller caller, NodeRef node, AttributeChange* change);
  Task<Status> CheckMaySetTimes(UserRef user, NodeRef node);
  Task<Status> SetOthers(Caller caller, NodeRef node, AttributeChange change);
  // Before a change of the mode, the owner or the ACL. A secret that was overwritten must not show under wider rights,
  // so the overwrite is stored first (I750). If the cluster refuses that, only a change that gives no rights goes on.
  Task<Status> StoreOverwrites(Caller caller, NodeRef node, RightsChange change);
  // The caller is writing a new file, and the mount knows that it may change the file's attributes.
  bool IsOwnNewFile(const Caller& caller, const Node& node) const;
  // True if a current status says so.
  Task<bool> LacksXattrs(Caller caller, NodeRef node);

  Env& env_;
  Attachment& attachment_;
  NodeTable& nodes_;
  Handles& handles_;
  Fence& fence_;
  MetadataCache& cache_;
  Revalidation& revalidation_;
  WriteBack& write_back_;
  Lengths& lengths_;
  Files& files_;
  SetIds& set_ids_;
  Room& room_;
};

}  // namespace picket::mount
