#include "common/security/security_view.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/security/pki.h"

namespace picket {

void SecurityView::Set(proto::SecurityState state) {
  state_ = std::move(state);
  trusted_.clear();
  for (const auto& authority : state_.authorities()) {
    trusted_ += authority.certificate() + pki::ForOtherClients(authority.parents());
  }
  revoked_.clear();
  for (int i = 0; i < state_.revoked_size(); ++i) revoked_.emplace(state_.revoked(i).name(), i);
  for (const auto& observer : observers_) observer();
}

Status SecurityView::CheckNotRevoked(const PeerIdentity& peer) const {
  if (peer.role == Role::kPlaintext || peer.role == Role::kUnverified || PICKET_MUTANT(revocation)) return {};
  const auto refused = [&peer](const char* why) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("certificate {} of {} '{}' {}", peer.serial,
                                                           RoleName(peer.role), Printable(peer.name), why))
                    .WithNextStep("ask an administrator for a new invitation"));
  };
  for (auto [at, end] = revoked_.equal_range(peer.name); at != end; ++at) {
    const proto::SecurityState::Revocation& revocation = state_.revoked(at->second);
    const bool covered = peer.serial >= revocation.first_serial() && peer.serial <= revocation.last_serial();
    if (covered && RoleOf(revocation.role()) == peer.role) return refused("has been revoked");
  }
  const auto& authorities = state_.authorities();
  if (!authorities.empty() &&
      std::ranges::find(authorities, peer.issuer, &proto::SecurityState::Authority::id) == authorities.end()) {
    return refused("is of a CA that has been retired");
  }
  return {};
}

std::string SecurityView::Trusted() const { return trusted_; }

}  // namespace picket
