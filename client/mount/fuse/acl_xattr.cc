#include "client/mount/fuse/acl_xattr.h"

#include <endian.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include <algorithm>
#include <cstring>
#include <map>

#include "common/base/coding.h"

namespace picket::fuse {
namespace {

constexpr ptrdiff_t kEntriesOfMode = 3;

struct AclTags {
  proto::AclEntry::Type type;
  uint16_t unnamed;
  uint16_t named;
};

constexpr AclTags kAclTags[] = {{proto::AclEntry::USER, ACL_USER_OBJ, ACL_USER},
                                {proto::AclEntry::GROUP, ACL_GROUP_OBJ, ACL_GROUP},
                                {proto::AclEntry::MASK, ACL_MASK, ACL_MASK},
                                {proto::AclEntry::OTHER, ACL_OTHER, ACL_OTHER}};

uint16_t TagOf(const proto::AclEntry& entry) {
  const auto* const tags = std::ranges::find(kAclTags, entry.type(), &AclTags::type);
  if (tags == std::end(kAclTags)) return ACL_OTHER;
  return entry.name().empty() ? tags->unnamed : tags->named;
}

}  // namespace

bool HasAclXattr(const proto::Acl& acl, bool defaults) {
  return std::ranges::count(acl.entries(), defaults, &proto::AclEntry::is_default) > (defaults ? 0 : kEntriesOfMode);
}

Task<Result<std::string>> EncodeAcl(proto::Acl acl, bool defaults, AccountMap* users, AccountMap* groups) {
  if (!HasAclXattr(acl, defaults)) co_return Fail(Error(Code::kNotFound, "no ACL").WithDetail(ErrorDetail::kNoXattr));
  std::map<std::pair<uint16_t, uint32_t>, uint16_t> rights;  // by tag and ID, which is the order that the kernel needs
  for (const proto::AclEntry& entry : acl.entries()) {
    if (entry.is_default() != defaults) continue;
    Result<uint32_t> id = static_cast<uint32_t>(ACL_UNDEFINED_ID);
    AccountMap* const accounts = entry.type() == proto::AclEntry::USER ? users : groups;
    if (!entry.name().empty()) id = co_await accounts->IdInAcl(entry.name());
    if (!id) co_return Fail(id.error());
    const auto bits = static_cast<uint16_t>(entry.rights());
    // Two names may stand for one ID, as "0" and "root" do.
    rights.try_emplace({TagOf(entry), *id}, bits).first->second &= bits;
  }
  std::string value;
  PutFixed(&value, posix_acl_xattr_header{htole32(POSIX_ACL_XATTR_VERSION)});
  for (const auto& [key, bits] : rights) {
    PutFixed(&value, posix_acl_xattr_entry{htole16(key.first), htole16(bits), htole32(key.second)});
  }
  co_return value;
}

Task<Result<proto::Acl>> DecodeAcl(std::string value, bool defaults, AccountMap* users, AccountMap* groups) {
  proto::Acl acl;
  for (size_t at = sizeof(posix_acl_xattr_header); at < value.size(); at += sizeof(posix_acl_xattr_entry)) {
    posix_acl_xattr_entry record{};
    if (value.size() - at < sizeof record) co_return Fail(Code::kInvalidArgument, "the ACL ends within an entry");
    std::memcpy(&record, value.data() + at, sizeof record);
    const uint16_t tag = le16toh(record.e_tag);
    proto::AclEntry* const entry = acl.add_entries();
    entry->set_is_default(defaults);
    entry->set_rights(le16toh(record.e_perm));
    const auto has_tag = [tag](const AclTags& row) { return tag == row.unnamed || tag == row.named; };
    const auto* const tags = std::ranges::find_if(kAclTags, has_tag);
    if (tags == std::end(kAclTags)) co_return Fail(Code::kInvalidArgument, "an entry of the ACL has an unknown tag");
    entry->set_type(tags->type);
    if (tag != ACL_USER && tag != ACL_GROUP) continue;
    AccountMap* const accounts = tag == ACL_USER ? users : groups;
    PICKET_CO_ASSIGN(name, co_await accounts->NameInAcl(le32toh(record.e_id)));
    entry->set_name(std::move(name));
  }
  co_return acl;
}

}  // namespace picket::fuse
