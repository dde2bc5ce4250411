#include "master/writing/service/acl_service.h"

#include <algorithm>
#include <utility>

#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/acl_change.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/public_access.h"

namespace picket {
namespace {

// Sharing an entry with one more user does not close it. setfacl(1) sends the whole list even for that.
bool SetsRightsOfOthers(const proto::AclRequest& request) {
  using Request = proto::AclRequest;
  const auto& entries = request.acl().entries();
  if (request.action() == Request::REMOVE_ALL || (request.action() == Request::SET && entries.empty())) return true;
  const auto is_other = [](const auto& entry) { return !entry.is_default() && entry.type() == proto::AclEntry::OTHER; };
  const auto is_named = [](const auto& entry) { return !entry.is_default() && !entry.name().empty(); };
  return std::ranges::any_of(entries, is_other) &&
         (request.action() == Request::MODIFY || std::ranges::none_of(entries, is_named));
}

// A change of the default ACL alone leaves the mode as it is.
bool SetsAccessEntries(const proto::AclRequest& request) {
  const auto& entries = request.acl().entries();
  return request.action() != proto::AclRequest::REMOVE_DEFAULT &&
         (entries.empty() || !std::ranges::all_of(entries, &proto::AclEntry::is_default));
}

}  // namespace

void AclService::Register(RpcServer* server) {
  server->Handle<proto::ACL>([this](auto request, Mono) {
    if (request.action() == proto::AclRequest::GET) return Get(std::move(request));
    return changes_.Run<proto::AclRequest, proto::AclResponse>(
        std::move(request), proto::ACL, [this](const auto& r, Batch* batch) { return Change(r, batch); });
  });
  server->Handle<proto::NEW_FILE_GROUP>([this](auto request, Mono) {
    if (!request.has_from_directory()) return GetGroupRule();
    return changes_.Run<proto::NewFileGroupRequest, proto::NewFileGroupResponse>(
        std::move(request), proto::NEW_FILE_GROUP,
        [this](const auto& r, Batch* batch) { return SetGroupRule(r, batch); });
  });
}

Task<Result<proto::AclResponse>> AclService::Get(proto::AclRequest request) {
  MetaStore::ReadScope scope(store_);
  const auto entry = TargetOf(files_.OrInGrace(CheckAccess(names_, request), request.caller(), request.path()));
  const auto reasons = entry ? PublicLookup(names_).Of(*entry) : Result<PublicReasons>(Fail(entry.error()));
  proto::AclResponse response;
  if (reasons) {
    *response.mutable_status() = files_.StatusOf(*entry);
    reasons->ShowIn(response.mutable_status());
    *response.mutable_acl() = FullAcl::Of(entry->inode).ToProto();
  }
  response.set_revision(scope.End());
  PICKET_CO_TRY(co_await store_.Durable(response.revision()));
  if (!reasons) co_return Fail(reasons.error());
  co_return response;
}

Result<proto::AclResponse> AclService::Change(const proto::AclRequest& request, Batch* batch) {
  PICKET_ASSIGN(at, CheckAccess(names_, request));
  PICKET_TRY(files_.CheckTarget(request.conditions(), at));
  Entry& entry = *at.target;
  PICKET_ASSIGN(acl, ChangedAcl(entry.inode, request));
  const bool sets_others = OthersMayRead(entry.inode) || SetsRightsOfOthers(request);
  acl.StoreIn(&entry.inode);
  PICKET_ASSIGN(still_public, FollowRightsOfOthers(names_, batch, sets_others, &entry));
  if (SetsAccessEntries(request)) ClearSetGroupIdOfOutsider(names_, request.caller(), &entry.inode);
  names_.PutInode(batch, &entry);
  const std::string entries = acl.ToProto().SerializeAsString();
  NamespaceEvent event = EventOf(EventKind::kAttributes, entry, kEventAcl);
  event.detail = entries;
  NoteEventAtEachName(names_, batch, event, entry, at.path);
  proto::AclResponse response;
  *response.mutable_status() = files_.StatusOf(entry);
  still_public.ShowIn(response.mutable_status());
  return response;
}

Task<Result<proto::NewFileGroupResponse>> AclService::GetGroupRule() {
  proto::NewFileGroupResponse response;
  response.set_revision(store_.revision());
  response.set_from_directory(names_.group_from_directory());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

Result<proto::NewFileGroupResponse> AclService::SetGroupRule(const proto::NewFileGroupRequest& request, Batch* batch) {
  PICKET_TRY(CheckAccess(names_, request));
  names_.SetGroupFromDirectory(batch, request.from_directory());
  proto::NewFileGroupResponse response;
  response.set_from_directory(request.from_directory());
  return response;
}

}  // namespace picket
