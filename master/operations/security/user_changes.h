// What `picket user modify` and `picket user import` make of a principal's row. Pure.
#pragma once

#include <string>

#include "common/base/error.h"
#include "proto/security.pb.h"

namespace picket {

// kInvalidArgument if the result would be a proxy user without users or without networks.
Result<proto::Principal> ModifiedPrincipal(proto::Principal principal, const proto::PrincipalChange& change);

struct UserImport {
  proto::ImportedUser::Outcome outcome = proto::ImportedUser::UNCHANGED;
  std::string reason = {};
  proto::Principal row = {};  // for ADDED, UPDATED and REVOKED
};
// `known` is null for a new user. `table_full`: there is no room for one.
UserImport PlanUserImport(const proto::Principal* known, const proto::ImportedUser& user, bool table_full);

}  // namespace picket
