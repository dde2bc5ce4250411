#include "client/hadoop/acls.h"

#include <algorithm>
#include <utility>

#include "client/hadoop/operations.h"

namespace picket::hadoop_rules {

Task<Result<proto::AclResponse>> GetAclStatus(Actor& actor) {
  proto::AclResponse shown;
  PICKET_CO_TRY(co_await Stat(actor, shown.mutable_status()));
  if (!shown.status().extended_acl()) co_return shown;
  PICKET_CO_ASSIGN(full, co_await CallAcl(&actor.fs, actor.path, proto::AclRequest::GET));
  *shown.mutable_status() = full.status();
  const bool has_mask = std::ranges::any_of(full.acl().entries(), [](const proto::AclEntry& entry) {
    return entry.type() == proto::AclEntry::MASK && !entry.is_default();
  });
  for (const proto::AclEntry& entry : full.acl().entries()) {
    if (entry.is_default() || !entry.name().empty() || (has_mask && entry.type() == proto::AclEntry::GROUP)) {
      *shown.mutable_acl()->add_entries() = entry;
    }
  }
  co_return shown;
}

Task<Status> ChangeAcl(Actor& actor, proto::AclRequest::Action action, proto::Acl entries) {
  return AsStatus(CallAcl(&actor.fs, actor.path, action, std::move(entries), actor.conditions));
}

}  // namespace picket::hadoop_rules
