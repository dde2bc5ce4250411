// Extended attributes. The cluster stores those of the namespaces `user` and `trusted`, and ACLs.
#include <sys/xattr.h>

#include "client/mount/fuse/acl_xattr.h"
#include "client/mount/fuse/operations.h"
#include "client/mount/fuse/request.h"
#include "client/mount/fuse/set_group_id.h"

namespace picket::fuse {
namespace {

bool IsStoredXattr(std::string_view name) { return name.starts_with("user.") || name.starts_with("trusted."); }

bool IsAclXattr(std::string_view name) { return name == kAccessAclName || name == kDefaultAclName; }

// With no room, the caller asks for the size.
Status ReplySized(Request* r, const Result<std::string>& value, size_t room) {
  if (!value) return Fail(value.error());
  if (room == 0) {
    fuse_reply_xattr(r->raw(), value->size());
    return {};
  }
  if (value->size() > room) return mount::Refuse(std::errc::result_out_of_range, "the buffer is too small");
  fuse_reply_buf(r->raw(), value->data(), value->size());
  return {};
}

Task<Status> GetXattr(Request* r, fuse_ino_t node, std::string name, size_t room) {
  co_return ReplySized(r, co_await r->mount().GetXattr(r->caller(), node, std::move(name)), room);
}

// ls -l asks for the ACL of each file. False: it has not replied.
bool DenyAclAtOnce(fuse_req_t req, fuse_ino_t node) {
  const Services& services = ServicesOf(req);
  const Mono began = services.env.Now();
  if (!services.mount.LacksAcl(node)) return false;
  fuse_reply_err(req, ENODATA);
  services.stats.AnsweredAtOnce("getacl", began, ENODATA);
  return true;
}

Task<Status> GetAcl(Request* r, fuse_ino_t node, bool defaults, size_t room) {
  PICKET_CO_ASSIGN(acl, co_await r->mount().GetAcl(r->caller(), node));
  Services& services = r->services();
  co_return ReplySized(r, co_await EncodeAcl(std::move(acl), defaults, &services.users, &services.groups), room);
}

Task<Status> SetAcl(Request* r, fuse_ino_t node, bool defaults, std::string value) {
  r->MarkAsChange();
  PICKET_CO_ASSIGN(acl, co_await DecodeAcl(std::move(value), defaults, &r->services().users, &r->services().groups));
  if (!defaults && !acl.entries().empty()) PICKET_CO_TRY(co_await ClearSetGroupIdOfOutsider(r, node));
  co_return r->Reply(co_await r->mount().SetAcl(r->caller(), node, defaults, acl));
}

Task<Status> ListXattrs(Request* r, fuse_ino_t node, size_t room) {
  PICKET_CO_ASSIGN(names, co_await r->mount().ListXattrs(r->caller(), node));
  std::string list;
  for (const std::string& name : names) list.append(name).push_back('\0');
  // Newer versions of cp(1) copy an ACL only if it is listed.
  PICKET_CO_ASSIGN(acl, co_await r->mount().GetAcl(r->caller(), node));
  if (HasAclXattr(acl, false)) list.append(kAccessAclName).push_back('\0');
  if (HasAclXattr(acl, true)) list.append(kDefaultAclName).push_back('\0');
  co_return ReplySized(r, list, room);
}

Task<Status> SetXattr(Request* r, fuse_ino_t node, std::string name, std::string value, int flags) {
  r->MarkAsChange();
  mount::XattrMode mode = mount::XattrMode::kCreateOrReplace;
  if ((flags & XATTR_CREATE) != 0) mode = mount::XattrMode::kCreate;
  if ((flags & XATTR_REPLACE) != 0) mode = mount::XattrMode::kReplace;
  const Status set = co_await r->mount().SetXattr(r->caller(), node, std::move(name), std::move(value), mode);
  // setxattr(2) has no EFBIG.
  if (!set && set.error().detail == ErrorDetail::kTooLarge) {
    co_return mount::Refuse(std::errc::no_space_on_device, set.error().message);
  }
  co_return r->Reply(set);
}

Task<Status> RemoveXattr(Request* r, fuse_ino_t node, std::string name) {
  r->MarkAsChange();
  co_return r->Reply(co_await r->mount().RemoveXattr(r->caller(), node, std::move(name)));
}

}  // namespace

void AddXattrOperations(fuse_lowlevel_ops* table) {
  table->getxattr = [](fuse_req_t req, fuse_ino_t node, const char* name, size_t room) {
    if (IsStoredXattr(name)) return StartOperation(req, "getxattr", Needs::kUser, GetXattr, node, name, room);
    if (IsAclXattr(name)) {
      if (DenyAclAtOnce(req, node)) return;
      return StartOperation(req, "getacl", Needs::kUser, GetAcl, node, name == kDefaultAclName, room);
    }
    // The kernel asks for security.capability on each cached write. After EOPNOTSUPP, ls(1) stops asking for labels.
    fuse_reply_err(req, std::string_view(name) == "security.capability" ? ENODATA : EOPNOTSUPP);
  };
  table->listxattr = [](fuse_req_t req, fuse_ino_t node, size_t room) {
    StartOperation(req, "listxattr", Needs::kUser, ListXattrs, node, room);
  };
  table->setxattr = [](fuse_req_t req, fuse_ino_t node, const char* name, const char* value, size_t size, int flags) {
    if (IsAclXattr(name)) {
      return StartOperation(req, "setacl", Needs::kUser, SetAcl, node, name == kDefaultAclName,
                            std::string(value, size));
    }
    if (!IsStoredXattr(name)) return static_cast<void>(fuse_reply_err(req, EOPNOTSUPP));
    StartOperation(req, "setxattr", Needs::kUser, SetXattr, node, name, std::string(value, size), flags);
  };
  table->removexattr = [](fuse_req_t req, fuse_ino_t node, const char* name) {
    if (IsAclXattr(name)) return StartOperation(req, "setacl", Needs::kUser, SetAcl, node, name == kDefaultAclName, "");
    if (!IsStoredXattr(name)) return static_cast<void>(fuse_reply_err(req, EOPNOTSUPP));
    StartOperation(req, "removexattr", Needs::kUser, RemoveXattr, node, name);
  };
}

}  // namespace picket::fuse
