// The S3 ACLs of buckets and objects, which are a view of their permissions. What shows only its owner, no other
// ordinary user can read (I633), unless a policy allows it. A policy is never shown as a grant (I865).
#include "client/core/acl.h"
#include "client/gateway/s3/object.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/public_access.h"
#include "client/gateway/s3/wire/canned_acl.h"

namespace picket::gateway::s3 {
namespace {

constexpr std::string_view kUserGrantee =
    R"(xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser")";
constexpr std::string_view kGroupGrantee = R"(xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group")";
constexpr std::string_view kAuthenticatedUsers = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers";

void AddGrant(const proto::AclEntry& entry, const proto::FileStatus& target, std::string_view permission,
              XmlWriter* xml) {
  xml->Open("Grant");
  if (entry.type() == proto::AclEntry::OTHER) {
    xml->Open("Grantee", kGroupGrantee).Add("URI", kAuthenticatedUsers).Close();
  } else if (entry.type() == proto::AclEntry::GROUP) {
    xml->AddUser("Grantee", "group:" + (entry.name().empty() ? target.group() : entry.name()), kUserGrantee);
  } else {
    xml->AddUser("Grantee", entry.name(), kUserGrantee);
  }
  xml->Add("Permission", permission).Close();
}

void AddGrantsOfOthers(const proto::AclResponse& found, XmlWriter* xml) {
  const proto::FileStatus& target = found.status();
  // A user who may only enter a directory can still read the objects in it.
  const uint32_t read_rights = target.type() == proto::DIRECTORY ? 4 | 1 : 4;
  for (const proto::AclEntry& entry : found.acl().entries()) {
    const bool is_owner = entry.type() == proto::AclEntry::USER && entry.name().empty();
    if (is_owner || entry.is_default() || entry.type() == proto::AclEntry::MASK) continue;
    const uint32_t mask = entry.type() == proto::AclEntry::OTHER ? 7 : target.mode() >> 3;
    if ((entry.rights() & mask & read_rights) != 0) AddGrant(entry, target, "READ", xml);
    if ((entry.rights() & mask & 2) != 0) AddGrant(entry, target, "WRITE", xml);
  }
}

Task<S3Result<proto::CannedAcl>> RequestedAcl(Call& call) {
  PICKET_CO_ASSIGN(named, CannedAclOf(call));
  if ((named == proto::CANNED_NONE) == call.document.empty())
    co_return Refuse(kInvalidRequest, "give either the header x-amz-acl or an AccessControlPolicy");
  if (call.document.empty()) co_return named;
  PICKET_CO_ASSIGN(document, ParseAclDocument(call.document));
  PICKET_CO_ASSIGN(target, co_await FindBucketOrObject(call));
  if (document.owner != target.owner())
    co_return Refuse(kNotImplemented, "an ACL cannot change the owner " + Quote(target.owner()) + "; use picket chown");
  if (document.acl == proto::CANNED_PUBLIC_READ) PICKET_CO_TRY(CheckPublicAllowed(call.context));
  co_return document.acl;
}

}  // namespace

Task<S3Status> GetAcl(Call& call) {
  PICKET_CO_ASSIGN(bucket, co_await FindBucket(call));
  if (!call.name.key.empty()) PICKET_CO_TRY(co_await FindObject(call, call.name));
  PICKET_CO_ASSIGN(found, co_await CallAcl(&call.fs, call.bucket.PathOf(call.name.key), proto::AclRequest::GET));
  const std::string& owner = found.status().owner();
  PICKET_CO_ASSIGN(is_public, co_await call.bucket.HasPublicAcl(call.name.key));
  XmlWriter xml("AccessControlPolicy");
  xml.AddUser("Owner", owner).Open("AccessControlList");
  if (is_public)
    xml.Open("Grant").Open("Grantee", kGroupGrantee).Add("URI", kAllUsers).Close().Add("Permission", "READ").Close();
  xml.Open("Grant").AddUser("Grantee", owner, kUserGrantee).Add("Permission", "FULL_CONTROL").Close();
  const bool only_owner_reaches_it =
      (bucket.mode() & 0077) == 0 && bucket.owner() == owner && found.status().link_count() <= 1;
  if (!only_owner_reaches_it) AddGrantsOfOthers(found, &xml);
  co_return co_await call.reply.SendXml(xml);
}

Task<S3Status> PutAcl(Call& call) {
  PICKET_CO_ASSIGN(acl, co_await RequestedAcl(call));
  PICKET_CO_TRY(co_await call.bucket.SetAcl(call.name.key, acl));
  co_return call.reply.SendEmpty(200);
}

}  // namespace picket::gateway::s3
