// The S3 ACLs of buckets and objects, which are a view of their permissions. What shows only its owner, no other
// ordinary user can read (I633).
#include "client/core/acl.h"
#include "client/gateway/s3/object.h"
#include "client/gateway/s3/operations.h"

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

}  // namespace

Task<S3Status> GetAcl(Call& call) {
  S3_CO_ASSIGN(bucket, co_await FindBucket(call));
  if (!call.name.key.empty()) S3_CO_TRY(co_await FindObject(call, call.name));
  S3_CO_ASSIGN(found, co_await CallAcl(&call.fs, call.bucket.PathOf(call.name.key), proto::AclRequest::GET));
  const std::string& owner = found.status().owner();
  XmlWriter xml("AccessControlPolicy");
  xml.AddUser("Owner", owner).Open("AccessControlList").Open("Grant");
  xml.AddUser("Grantee", owner, kUserGrantee).Add("Permission", "FULL_CONTROL").Close();
  const bool only_owner_reaches_it =
      (bucket.mode() & 0077) == 0 && bucket.owner() == owner && found.status().link_count() <= 1;
  if (!only_owner_reaches_it) AddGrantsOfOthers(found, &xml);
  co_return co_await call.reply.SendXml(xml);
}

// Route has refused the canned ACLs other than `private` and `bucket-owner-full-control`, which changes nothing.
Task<S3Status> PutAcl(Call& call) {
  if (!call.document.empty() || call.request.Header("x-amz-acl").empty())
    co_return Refuse(kNotImplemented, "Picket does not support S3's grants; use picket chmod or picket setfacl");
  S3_CO_ASSIGN(target, co_await FindBucketOrObject(call));
  if (AsksForPrivate(call.request)) {
    proto::Conditions same;
    same.set_if_revision(target.create_revision());
    // The group's bits are also the mask of the named users and groups.
    S3_CO_TRY(co_await call.fs.SetMode(call.bucket.PathOf(call.name.key), target.mode() & 07700, same));
  }
  co_return call.reply.SendEmpty(200);
}

}  // namespace picket::gateway::s3
