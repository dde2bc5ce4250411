#include "master/metadata/namespace/access/acl_change.h"

#include <fmt/format.h>

#include "common/base/printable.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {
namespace {

// Scripts look for the first two words.
std::unexpected<Error> InvalidAcl(const proto::AclRequest& request, std::string_view cause) {
  return Fail(Error(Code::kInvalidArgument, fmt::format("Invalid ACL: {}. Path: {}", cause, Quoted(request.path())))
                  .WithDetail(ErrorDetail::kInvalidAcl)
                  .WithNextStep("correct the entries; 'picket getfacl' shows the present ones"));
}

Status CheckAclSize(const proto::AclRequest& request, const AclRights& entries, bool is_default) {
  if (entries.size() <= kMaxAclEntries) return {};
  return InvalidAcl(
      request, fmt::format("it would have more than {} {} entries", kMaxAclEntries, is_default ? "default" : "access"));
}

Result<FullAcl> RequestedEntries(const proto::AclRequest& request) {
  FullAcl given;
  for (const proto::AclEntry& entry : request.acl().entries()) {
    const std::string& name = entry.name();
    if (!proto::AclEntry::Type_IsValid(entry.type()) || entry.rights() > 7) {
      return InvalidAcl(request, "an entry has an unknown type or unknown rights");
    }
    if (!name.empty() && entry.type() >= proto::AclEntry::MASK) {
      return InvalidAcl(request, "the mask and other entries cannot have a name");
    }
    if (name.size() > kMaxNameBytes || !IsPrintable(name) || name.find_first_of(":,") != std::string::npos) {
      return InvalidAcl(request,
                        fmt::format("a name has at most {} printable bytes, without ':' or ','", kMaxNameBytes));
    }
    AclRights& scope = entry.is_default() ? given.defaults : given.access;
    const bool first = scope.emplace(AclKey{entry.type(), name}, entry.rights()).second;
    if (!first && request.action() != proto::AclRequest::REMOVE_ENTRIES) {
      return InvalidAcl(request, "an entry is given twice");
    }
    PICKET_TRY(CheckAclSize(request, scope, entry.is_default()));
  }
  return given;
}

// Changes the access ACL, or the default ACL, which takes the required entries that it lacks from `access`.
Status ChangeAclScope(const proto::AclRequest& request, const AclRights& given, const AclRights* access,
                      AclRights* entries) {
  const AclKey mask{proto::AclEntry::MASK};
  const bool removes = request.action() == proto::AclRequest::REMOVE_ENTRIES;
  if (request.action() == proto::AclRequest::SET && !given.empty()) entries->clear();
  bool changed = false;
  for (const auto& [key, rights] : given) {
    changed |= entries->erase(key) > 0 || !removes;
    if (!removes) entries->emplace(key, rights);
  }
  if (!changed) return {};
  if (access != nullptr && entries->size() == entries->count(mask)) {
    entries->clear();
    return {};
  }
  for (const auto type : {proto::AclEntry::USER, proto::AclEntry::GROUP, proto::AclEntry::OTHER}) {
    if (entries->contains({type})) continue;
    if (access == nullptr) return InvalidAcl(request, "the user, group and other entries are required");
    entries->emplace(AclKey{type}, access->at({type}));
  }
  bool named = false;
  uint32_t group_class = 0;
  for (const auto& [key, rights] : *entries) {
    named |= !key.name.empty();
    if (!key.name.empty() || key.type == proto::AclEntry::GROUP) group_class |= rights;
  }
  if (!given.contains(mask) && (named || entries->contains(mask))) (*entries)[mask] = group_class;
  if (named && !entries->contains(mask))
    return InvalidAcl(request, "the mask is required while there are named entries");
  return CheckAclSize(request, *entries, access != nullptr);
}

}  // namespace

Result<FullAcl> ChangedAcl(const record::Inode& inode, const proto::AclRequest& request) {
  using Request = proto::AclRequest;
  if (!Request::Action_IsValid(request.action())) return InvalidAcl(request, "the kind of change is unknown");
  FullAcl acl = FullAcl::Of(inode);
  const bool removes_all =
      request.action() == Request::REMOVE_ALL || (request.action() == Request::SET && request.acl().entries().empty());
  if (removes_all) {
    std::erase_if(acl.access, [](const auto& entry) { return !entry.first.name.empty(); });
    acl.access.erase(AclKey{proto::AclEntry::MASK});
  }
  if (removes_all || request.action() == Request::REMOVE_DEFAULT) {
    acl.defaults.clear();
    return acl;
  }
  PICKET_ASSIGN(given, RequestedEntries(request));
  PICKET_TRY(ChangeAclScope(request, given.access, nullptr, &acl.access));
  PICKET_TRY(ChangeAclScope(request, given.defaults, &acl.access, &acl.defaults));
  if (!acl.defaults.empty() && inode.type() != kDirectoryInode) {
    return InvalidAcl(request, "only directories may have a default ACL");
  }
  return acl;
}

}  // namespace picket
