// The calls that read and change ACLs.
#include <utility>

#include "client/gateway/hadoop/rules.h"
#include "client/gateway/hdfs/calls.h"
#include "client/gateway/hdfs/mapping.h"

namespace picket::gateway {
namespace {

Task<Status> GetAclStatusCall(Actor& actor, const PathRequest&, hadoop::AclResponse* response) {
  PICKET_CO_ASSIGN(found, co_await GetAclStatus(actor));
  const proto::FileStatus& status = found.status();
  hadoop::AclResponse::Acl* acl = response->mutable_acl();
  acl->set_owner(ShownName(status.owner()));
  acl->set_group(ShownName(status.group()));
  acl->set_sticky((status.mode() & kStickyBit) != 0);
  acl->mutable_permission()->set_value(PermissionOf(status));
  for (const proto::AclEntry& entry : found.acl().entries()) DescribeAclEntry(entry, acl->add_entries());
  co_return Status();
}

template <proto::AclRequest::Action kAction>
Task<Status> ChangeAclCall(Actor& actor, const hadoop::AclRequest& request, hadoop::Empty*) {
  proto::Acl acl;
  for (const hadoop::AclEntry& given : request.entries()) {
    proto::AclEntry* entry = acl.add_entries();
    entry->set_type(static_cast<proto::AclEntry::Type>(given.type()));
    entry->set_name(given.name());
    entry->set_rights(given.rights());
    entry->set_is_default(given.is_default());
  }
  co_return co_await ChangeAcl(actor, kAction, std::move(acl));
}

}  // namespace

void AddAclCalls(Calls* calls) {
  calls->insert({
      {"getAclStatus", CallOf(GetAclStatusCall)},
      {"setAcl", CallOf(ChangeAclCall<proto::AclRequest::SET>, kMutates)},
      {"modifyAclEntries", CallOf(ChangeAclCall<proto::AclRequest::MODIFY>, kMutates)},
      {"removeAclEntries", CallOf(ChangeAclCall<proto::AclRequest::REMOVE_ENTRIES>, kMutates)},
      {"removeDefaultAcl", CallOf(ChangeAclCall<proto::AclRequest::REMOVE_DEFAULT>, kMutates)},
      {"removeAcl", CallOf(ChangeAclCall<proto::AclRequest::REMOVE_ALL>, kMutates)},
  });
}

}  // namespace picket::gateway
