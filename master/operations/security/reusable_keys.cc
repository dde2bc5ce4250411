#include "master/operations/security/reusable_keys.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "master/operations/security/certificate_service.h"

namespace picket {
namespace {

bool GainsRights(const proto::Principal& before, const proto::Principal& after) {
  const auto adds = [](const auto& old_names, const auto& new_names) {
    return std::ranges::any_of(new_names, [&](const auto& name) { return std::ranges::count(old_names, name) == 0; });
  };
  return (before.mount_only() && !after.mount_only()) || (!before.superuser() && after.superuser()) ||
         adds(before.acts_for(), after.acts_for()) || adds(before.addresses(), after.addresses());
}

Status CheckNoReusableKeys(MetaStore& store, const std::string& host, std::string next_step) {
  PICKET_ASSIGN(rows, ReadInvitations(store));
  const auto is_reusable = [&host](const auto& row) { return row.second.reusable() && row.second.name() == host; };
  if (std::ranges::none_of(rows, is_reusable) || PICKET_MUTANT(reusable_keys_gain_nothing)) return {};
  return Fail(Error(Code::kConflict, fmt::format("host '{}' was given a reusable invitation, and every machine that "
                                                 "has used it would get this right too",
                                                 Printable(host)))
                  .WithNextStep(std::move(next_step)));
}

}  // namespace

Status CheckReusableKeysGainNothing(MetaStore& store, const proto::Principal& before, const proto::Principal& after) {
  if (before.role() != proto::Principal::HOST || !GainsRights(before, after)) return {};
  return CheckNoReusableKeys(store, before.name(),
                             "add another host, or end all keys of this one with 'picket user revoke --role host' and "
                             "add it again");
}

Status CheckGranteeHasNoReusableKeys(MetaStore& store, const std::string& grantee) {
  if (IsFingerprint(grantee)) return {};
  return CheckNoReusableKeys(store, grantee, "grant the volume to the fingerprint that 'picket whoami' prints there");
}

}  // namespace picket
