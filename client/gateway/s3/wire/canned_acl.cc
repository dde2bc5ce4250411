#include "client/gateway/s3/wire/canned_acl.h"

#include <fmt/format.h>

#include "client/gateway/s3/wire/text.h"
#include "client/gateway/s3/wire/xml.h"

namespace picket::gateway::s3 {
namespace {

std::unexpected<S3Error> RefuseGrants(std::string_view what) {
  return Refuse(kNotImplemented, fmt::format("Picket does not support {}; use private or public-read, a key from "
                                             "'picket s3 key create --bucket', or picket setfacl",
                                             what));
}

}  // namespace

S3Result<proto::CannedAcl> ParseCannedAcl(std::string_view name) {
  if (name.empty()) return proto::CANNED_NONE;
  const std::string lowered = Lowered(name);
  if (lowered == "private") return proto::CANNED_PRIVATE;
  if (lowered == "public-read") return proto::CANNED_PUBLIC_READ;
  if (lowered == "bucket-owner-full-control") return proto::CANNED_BUCKET_OWNER;
  if (ListContains("public-read-write authenticated-read aws-exec-read bucket-owner-read log-delivery-write", ' ',
                   lowered))
    return RefuseGrants("the ACL " + Quote(name));
  return Refuse(kInvalidArgument, Quote(name) + " is not a canned ACL; use private or public-read");
}

S3Result<AclDocument> ParseAclDocument(std::string_view document) {
  if (document.size() > kMaxAclDocumentBytes)
    return Refuse(kMalformedAcl, fmt::format("the ACL exceeds {} bytes", kMaxAclDocumentBytes));
  PICKET_ASSIGN(root, ParseXml(document, "AccessControlPolicy"));
  const XmlElement* const owner = root.Find("Owner");
  const XmlElement* const list = root.Find("AccessControlList");
  if (owner == nullptr || list == nullptr || root.children.size() != 2)
    return Refuse(kMalformedAcl, "an ACL consists of one Owner and one AccessControlList");
  AclDocument parsed{std::string(Trim(owner->TextOf("ID")))};
  bool has_owner = false;
  for (const XmlElement& grant : list->children) {
    const XmlElement* const grantee = grant.Find("Grantee");
    if (grant.name != "Grant" || grantee == nullptr || grant.children.size() != 2)
      return Refuse(kMalformedAcl, "a Grant consists of one Grantee and one Permission");
    const std::string_view permission = Trim(grant.TextOf("Permission"));
    const XmlElement* const id = grantee->Find("ID");
    if (id == nullptr && permission == "READ" && Trim(grantee->TextOf("URI")) == kAllUsers) {
      parsed.acl = proto::CANNED_PUBLIC_READ;
    } else if (id != nullptr && permission == "FULL_CONTROL" && Trim(id->text) == parsed.owner) {
      has_owner = true;
    } else {
      return RefuseGrants("grants other than FULL_CONTROL for the owner and READ for AllUsers");
    }
  }
  if (!has_owner) return RefuseGrants("an ACL without FULL_CONTROL for the owner");
  return parsed;
}

}  // namespace picket::gateway::s3
