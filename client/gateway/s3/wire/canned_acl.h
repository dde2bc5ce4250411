// The canned ACLs that Picket has, by name or spelt out as grants. Pure.
#pragma once

#include <string>
#include <string_view>

#include "client/gateway/s3/wire/errors.h"
#include "proto/common.pb.h"

namespace picket::gateway::s3 {

inline constexpr std::string_view kAllUsers = "http://acs.amazonaws.com/groups/global/AllUsers";
inline constexpr size_t kMaxAclDocumentBytes = 20 << 10;

// CANNED_NONE for an empty name.
S3Result<proto::CannedAcl> ParseCannedAcl(std::string_view name);

struct AclDocument {
  std::string owner;
  proto::CannedAcl acl = proto::CANNED_PRIVATE;
};
// NotImplemented unless the grants are exactly those of `private` or `public-read`.
S3Result<AclDocument> ParseAclDocument(std::string_view document);

}  // namespace picket::gateway::s3
