// The WebHDFS operations on ACLs.
#include <utility>

#include "client/gateway/hadoop/rules.h"
#include "client/gateway/webhdfs/json.h"
#include "client/gateway/webhdfs/web_call.h"

namespace picket::gateway {
namespace {

Task<Status> AclStatusOp(WebCall& call) {
  PICKET_CO_ASSIGN(found, co_await GetAclStatus(call.actor));
  const proto::FileStatus& status = found.status();
  Json acl = {{"entries", JsonArray(found.acl().entries(), AclEntryText)},
              {"group", ShownName(status.group())},
              {"owner", ShownName(status.owner())},
              {"permission", PermissionText(status)},
              {"stickyBit", (status.mode() & kStickyBit) != 0}};
  AddPublicAccess(status, &acl);
  co_return call.Answer({{"AclStatus", std::move(acl)}});
}

template <proto::AclRequest::Action kAction>
Task<Status> AclEntriesOp(WebCall& call) {
  const std::string text = call.url.Required("aclspec");
  PICKET_CO_TRY(call.url.problem());
  PICKET_CO_ASSIGN(entries, ParseAclText(text, kAction != proto::AclRequest::REMOVE_ENTRIES));
  co_return co_await call.Run(ChangeAcl(call.actor, kAction, std::move(entries)));
}

}  // namespace

void AddAclOperations(WebOperations* operations) {
  operations->insert({
      {"getaclstatus", {"GET", AclStatusOp}},
      {"setacl", {"PUT", AclEntriesOp<proto::AclRequest::SET>}},
      {"modifyaclentries", {"PUT", AclEntriesOp<proto::AclRequest::MODIFY>}},
      {"removeaclentries", {"PUT", AclEntriesOp<proto::AclRequest::REMOVE_ENTRIES>}},
      {"removedefaultacl",
       {"PUT", OpTo([](Actor& actor) { return ChangeAcl(actor, proto::AclRequest::REMOVE_DEFAULT, {}); })}},
      {"removeacl", {"PUT", OpTo([](Actor& actor) { return ChangeAcl(actor, proto::AclRequest::REMOVE_ALL, {}); })}},
  });
}

}  // namespace picket::gateway
