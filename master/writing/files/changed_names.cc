#include "master/writing/files/changed_names.h"

#include "common/base/mutation.h"
#include "common/base/volume_paths.h"
#include "master/metadata/namespace/request_rules.h"
#include "proto/acl.pb.h"
#include "proto/attachments.pb.h"
#include "proto/buckets.pb.h"
#include "proto/client_master.pb.h"
#include "proto/coding.pb.h"
#include "proto/links.pb.h"
#include "proto/many_names.pb.h"
#include "proto/quota.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/trees.pb.h"
#include "proto/volumes.pb.h"
#include "proto/xattr.pb.h"

namespace picket {
namespace changed_names {
namespace {

using enum ChangedName::Effect;
using NameList = std::vector<ChangedName>;

ChangedName NameOf(ChangedName::Effect effect, const auto& request) {
  ChangedName name{effect, request.path()};
  if constexpr (requires { request.conditions(); }) name.conditions = &request.conditions();
  return name;
}

ChangedName NewNameOf(const auto& request) { return NameOf(request.overwrite() ? kReplaces : kCreates, request); }

NameList ListedBy(const auto& request) { return {NameOf(kModifies, request)}; }
NameList ListedBy(const proto::CreateRequest& request) { return {NewNameOf(request)}; }
NameList ListedBy(const proto::MakeNodeRequest& request) { return {NewNameOf(request)}; }
NameList ListedBy(const proto::LinkRequest& request) { return {NewNameOf(request), {kModifies, request.existing()}}; }
NameList ListedBy(const proto::CopyFileRequest& request) { return {NewNameOf(request.create())}; }
NameList ListedBy(const proto::RestoreEntryRequest& request) { return {NameOf(kReplaces, request)}; }
NameList ListedBy(const proto::CloseRequest& request) { return {{.pending_file = InodeId(request.inode())}}; }

NameList ListedBy(const proto::CommitSealRequest& request) {
  if (!request.close()) return {};
  return {{.pending_file = InodeId(request.inode())}};
}

NameList ListedBy(const proto::MkdirRequest& request) {
  return {{RulesOfRequest(request).replaces_directory ? kReplaces : kCreates, request.path()}};
}

NameList ListedBy(const proto::MkdirManyRequest& request) {
  NameList names;
  for (const std::string& name : request.names()) names.push_back({kCreates, request.directory(), name});
  return names;
}

NameList ListedBy(const proto::OpenRequest& request) {
  if (request.lock() || request.mode() == proto::SHARED_LOCK) return {};
  return {{request.create() ? kReplaces : kModifies, request.path()}};
}

NameList ListedBy(const proto::DeleteRequest& request) {
  return {NameOf(request.recursive() ? kRemovesTree : kModifies, request)};
}

NameList ListedBy(const proto::RenameRequest& request) {
  const bool replaces = request.overwrite() || request.replace_empty_directory();
  return {{kRemovesTree, request.from()}, {replaces ? kReplaces : kCreates, request.to()}};
}

NameList ListedBy(const proto::ConcatRequest& request) {
  NameList names{{kModifies, request.target()}};
  for (const std::string& source : request.sources()) names.push_back({kModifies, source});
  return names;
}

NameList ListedBy(const proto::SnapshotRequest& request) {
  NameList names{{kReplaces, request.path(), request.name(), true}};
  if (!request.to().empty()) names.push_back({kReplaces, request.path(), request.to(), true});
  return names;
}

// A late grant must not undo a revocation, nor the ATTACH of a dead mount end its successor (I1002).
NameList ListedBy(const proto::VolumeRequest& request) { return {{kReplaces, kVolumesPath, request.name()}}; }

NameList ListedBy(const proto::AttachRequest& request) {
  if (!request.has_volume() || PICKET_MUTANT(attach_overtaken)) return {};
  return {{kReplaces, kVolumesPath, request.volume().name()}};
}

template <class Request>
NamesOfRequest ReadAs(const google::protobuf::MessageLite& message) {
  const auto& request = static_cast<const Request&>(message);
  return {&request.caller(), ListedBy(request)};
}

}  // namespace
}  // namespace changed_names

NamesOfRequest NamesChangedBy(proto::Method method, const google::protobuf::MessageLite& request) {
  using changed_names::ReadAs;
  switch (method) {
    case proto::MKDIR:
      return ReadAs<proto::MkdirRequest>(request);
    case proto::MKDIR_MANY:
      return ReadAs<proto::MkdirManyRequest>(request);
    case proto::CREATE:
      return ReadAs<proto::CreateRequest>(request);
    case proto::COPY_FILE:
      return ReadAs<proto::CopyFileRequest>(request);
    case proto::MAKE_NODE:
      return ReadAs<proto::MakeNodeRequest>(request);
    case proto::LINK:
      return ReadAs<proto::LinkRequest>(request);
    case proto::OPEN_FILE:
      return ReadAs<proto::OpenRequest>(request);
    case proto::CLOSE:
      return ReadAs<proto::CloseRequest>(request);
    case proto::COMMIT_SEAL:
      return ReadAs<proto::CommitSealRequest>(request);
    case proto::RENAME:
      return ReadAs<proto::RenameRequest>(request);
    case proto::DELETE:
      return ReadAs<proto::DeleteRequest>(request);
    case proto::TRUNCATE:
      return ReadAs<proto::TruncateRequest>(request);
    case proto::CONCAT:
      return ReadAs<proto::ConcatRequest>(request);
    case proto::RECOVER_LEASE:
      return ReadAs<proto::RecoverLeaseRequest>(request);
    case proto::SET_ATTRIBUTES:
      return ReadAs<proto::SetAttributesRequest>(request);
    case proto::XATTR:
      return ReadAs<proto::XattrRequest>(request);
    case proto::ACL:
      return ReadAs<proto::AclRequest>(request);
    case proto::BUCKET:
      return ReadAs<proto::BucketRequest>(request);
    case proto::QUOTA:
      return ReadAs<proto::QuotaRequest>(request);
    case proto::CODING:
      return ReadAs<proto::CodingRequest>(request);
    case proto::RESTORE_ENTRY:
      return ReadAs<proto::RestoreEntryRequest>(request);
    case proto::SNAPSHOT:
      return ReadAs<proto::SnapshotRequest>(request);
    case proto::VOLUME:
      return ReadAs<proto::VolumeRequest>(request);
    case proto::ATTACH:
      return ReadAs<proto::AttachRequest>(request);
    case proto::COMMIT_FILE:  // its handler has moved the caller there
      return ReadAs<proto::CreateRequest>(static_cast<const proto::CommitFileRequest&>(request).create());
    default:
      return {};
  }
}

}  // namespace picket
