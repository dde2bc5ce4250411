#include "master/operations/security/user_changes.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "master/operations/security/certificate_service.h"

namespace picket {

Result<proto::Principal> ModifiedPrincipal(proto::Principal principal, const proto::PrincipalChange& change) {
  if (change.has_superuser()) principal.set_superuser(change.superuser());
  if (change.has_imported()) principal.set_imported(change.imported());
  if (change.has_mount_only()) principal.set_mount_only(change.mount_only());
  if (change.has_acts_for()) *principal.mutable_acts_for() = change.acts_for().names();
  if (change.has_proxy_from()) *principal.mutable_proxy_from() = change.proxy_from().names();
  if (change.has_addresses()) *principal.mutable_addresses() = change.addresses().names();
  if (principal.role() != proto::Principal::USER) return principal;

  auto groups = change.has_groups() ? change.groups().names() : principal.groups();
  groups.MergeFrom(change.add_groups());
  principal.clear_groups();
  std::set<std::string> excluded(change.remove_groups().begin(), change.remove_groups().end());
  for (const std::string& group : groups) {
    if (excluded.insert(group).second) principal.add_groups(group);
  }
  if (principal.groups().empty()) principal.add_groups(principal.name());
  const bool changes_grant = change.has_acts_for() || change.has_proxy_from();
  if (changes_grant && principal.acts_for().empty() != principal.proxy_from().empty()) {
    return Fail(Error(Code::kInvalidArgument, "a proxy user needs both users to act for and networks to act from")
                    .WithNextStep("give --acts-for and --from"));
  }
  return principal;
}

UserImport PlanUserImport(const proto::Principal* known, const proto::ImportedUser& user, bool table_full) {
  using Imported = proto::ImportedUser;
  if (user.gone() && (known == nullptr || known->revoked())) return {};
  if (known != nullptr && known->revoked()) return {Imported::UNCHANGED, "revoked"};
  if (known != nullptr && !known->imported()) return {Imported::UNCHANGED, "added by 'picket user add'"};
  proto::Principal row = known != nullptr ? *known : proto::Principal();
  if (user.gone()) {
    if (row.superuser()) return {Imported::SKIPPED, "an import revokes no superuser; use 'picket user revoke'"};
    row.set_revoked(true);
    return {Imported::REVOKED, "", std::move(row)};
  }
  row.set_role(proto::Principal::USER);
  row.set_name(user.name());
  row.set_imported(true);
  *row.mutable_groups() = user.groups();
  if (row.groups().empty()) row.add_groups(user.name());
  if (const Status valid = CheckPrincipal(row); !valid) return {Imported::SKIPPED, valid.error().message};
  if (known == nullptr && table_full) {
    return {Imported::SKIPPED, fmt::format("the cluster has reached its limit of {} principals", Principals::kMax)};
  }
  if (known != nullptr && std::ranges::equal(known->groups(), row.groups())) return {};
  return {known == nullptr ? Imported::ADDED : Imported::UPDATED, "", std::move(row)};
}

}  // namespace picket
