// ACLs as both Hadoop protocols present them.
#pragma once

#include "client/core/acl.h"
#include "client/hadoop/actor.h"

namespace picket::hadoop_rules {

// The status, and only those entries that the mode does not hold.
Task<Result<proto::AclResponse>> GetAclStatus(Actor& actor);
Task<Status> ChangeAcl(Actor& actor, proto::AclRequest::Action action, proto::Acl entries);

}  // namespace picket::hadoop_rules
