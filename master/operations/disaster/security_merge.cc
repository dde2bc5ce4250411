#include "master/operations/disaster/security_merge.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/printable.h"
#include "common/security/kept_revocations.h"
#include "common/security/security_view.h"

namespace picket {
namespace {

// A rotation has two CAs, and its end drops the older one.
bool HasRetiredOlderAuthority(const proto::SecurityState& ours, const proto::SecurityState& theirs) {
  const auto trusted = [&theirs](const proto::SecurityState::Authority& authority) {
    return std::ranges::count(theirs.authorities(), authority.id(), &proto::SecurityState::Authority::id) > 0;
  };
  return ours.authorities_size() > 1 && !trusted(ours.authorities(0)) && trusted(ours.authorities(1));
}

}  // namespace

Revocations MissedRevocations(const proto::SecurityState& ours, const proto::SecurityState& theirs, int64_t now_ns) {
  proto::SecurityState all;
  *all.mutable_revoked() = ours.revoked();
  // One that has run out still tells that its user was revoked, unless the server has only missed its removal.
  KeepRevocations(theirs, theirs.number() > ours.number() ? 0 : now_ns, &all);
  return {all.revoked().begin() + ours.revoked_size(), all.revoked().end()};
}

std::optional<proto::SecurityState> MergeSecurity(const proto::SecurityState& ours, const proto::SecurityState& theirs,
                                                  int64_t now_ns) {
  proto::SecurityState merged = ours;
  for (const auto& revocation : MissedRevocations(ours, theirs, now_ns)) *merged.add_revoked() = revocation;
  KeepRemovedKeys(theirs, &merged);
  merged.set_mode(std::max(ours.mode(), theirs.mode()));
  if (theirs.number() > ours.number()) {
    if (!theirs.clear_payloads()) merged.set_clear_payloads(false);
    if (HasRetiredOlderAuthority(ours, theirs)) {
      merged.mutable_authorities()->DeleteSubrange(0, 1);
      merged.mutable_authorities(0)->clear_cross_certificate();
      merged.set_signing(merged.authorities(0).id());
      merged.clear_signing_for_clients();
    }
  }
  if (merged.SerializeAsString() == ours.SerializeAsString()) return std::nullopt;
  return merged;
}

proto::Principal AfterRevocation(proto::Principal row, const proto::SecurityState::Revocation& revocation) {
  auto& certificates = *row.mutable_certificates();
  const auto covered = std::ranges::remove_if(certificates, [&revocation](const auto& certificate) {
    return certificate.serial() >= revocation.first_serial() && certificate.serial() <= revocation.last_serial();
  });
  certificates.erase(covered.begin(), covered.end());
  // A chunkserver has only its certificates, and may have been invited again, with data that the cluster needs.
  if (!RevokesAll(revocation) || row.role() == proto::Principal::CHUNKSERVER) return row;
  // A later certificate of a superuser is the one that the operator has made for this restore.
  if (row.superuser() && row.role() == proto::Principal::USER && !certificates.empty()) return row;
  row.set_revoked(true);
  certificates.Clear();
  return row;
}

std::string DescribeRevocations(const Revocations& revocations) {
  constexpr size_t kNamed = 20;
  std::string text;
  for (size_t i = 0; i < std::min(kNamed, revocations.size()); ++i) {
    const auto& revocation = revocations[i];
    if (i > 0) text += ", ";
    if (!RevokesAll(revocation)) text += fmt::format("certificate {} of ", revocation.first_serial());
    text += fmt::format("{} '{}'", RoleName(RoleOf(revocation.role())), Printable(revocation.name()));
  }
  return revocations.size() > kNamed ? fmt::format("{} and {} more", text, revocations.size() - kNamed) : text;
}

}  // namespace picket
