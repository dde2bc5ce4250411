// What a request makes of an ACL, by the rules of HDFS (docs/acls.md). Pure.
//
// A valid access ACL, and a default ACL that is not empty, has entries for the owner, the owning group and the others,
// a mask if it has named entries, and at most kMaxAclEntries in all. Only directories have a default ACL.
#pragma once

#include "common/base/error.h"
#include "master/metadata/namespace/access/acl.h"
#include "proto/acl.pb.h"

namespace picket {

inline constexpr size_t kMaxAclEntries = 32;

// kInvalidArgument with ErrorDetail::kInvalidAcl if the result would not be valid.
Result<FullAcl> ChangedAcl(const record::Inode& inode, const proto::AclRequest& request);

}  // namespace picket
