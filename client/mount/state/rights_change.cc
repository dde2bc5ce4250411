#include "client/mount/state/rights_change.h"

#include <algorithm>
#include <map>
#include <utility>

namespace picket::mount {
namespace {

using Grantee = std::pair<proto::AclEntry::Type, std::string>;

// After the mask, and without the owner's.
std::map<Grantee, uint32_t> EffectiveRights(const proto::Acl& acl) {
  uint32_t mask = 7;
  for (const proto::AclEntry& entry : acl.entries()) {
    if (!entry.is_default() && entry.type() == proto::AclEntry::MASK) mask = entry.rights();
  }
  std::map<Grantee, uint32_t> rights;
  for (const proto::AclEntry& entry : acl.entries()) {
    const bool is_owner = entry.type() == proto::AclEntry::USER && entry.name().empty();
    if (entry.is_default() || is_owner || entry.type() == proto::AclEntry::MASK) continue;
    rights[{entry.type(), entry.name()}] = entry.rights() & (entry.type() == proto::AclEntry::OTHER ? 7 : mask);
  }
  return rights;
}

bool Widens(const proto::Acl& from, const proto::Acl& to) {
  std::map<Grantee, uint32_t> before = EffectiveRights(from);
  uint32_t without_entry = 0;  // the most that somebody has whose own entry is removed
  for (const auto& [grantee, rights] : EffectiveRights(to)) {
    const auto had = before.extract(grantee);
    if ((rights & ~(had ? had.mapped() : 0)) != 0) return true;
    if (grantee.first != proto::AclEntry::USER) without_entry |= rights;
  }
  return std::ranges::any_of(before, [&](const auto& removed) { return (without_entry & ~removed.second) != 0; });
}

}  // namespace

bool RightsChange::MayGiveRights(const proto::FileStatus& status, const proto::Acl& extended) const {
  if (acl) return Widens(extended.entries().empty() ? AclOfMode(status.mode()) : extended, *acl);
  return (mode.value_or(0) & ~status.mode() & 0077) != 0 || owner.value_or(status.owner()) != status.owner() ||
         group.value_or(status.group()) != status.group();
}

proto::Acl AclOfMode(uint32_t mode) {
  proto::Acl acl;
  int shift = 6;
  for (const auto type : {proto::AclEntry::USER, proto::AclEntry::GROUP, proto::AclEntry::OTHER}) {
    proto::AclEntry* const entry = acl.add_entries();
    entry->set_type(type);
    entry->set_rights(mode >> shift & 7);
    shift -= 3;
  }
  return acl;
}

}  // namespace picket::mount
