// What a server's checks need of the cluster's SecurityState.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/env/peer.h"
#include "proto/security.pb.h"

namespace picket {

// Whether the role never accepts connections.
inline bool IsClientRole(Role role) { return role == Role::kUser || role == Role::kMonitor; }
// The id of the CA that issues certificates of that role.
inline const std::string& SigningAuthority(const proto::SecurityState& state, Role role) {
  return IsClientRole(role) && !state.signing_for_clients().empty() ? state.signing_for_clients() : state.signing();
}

class SecurityView {
 public:
  // Replaces the state, and then calls the observers.
  void Set(proto::SecurityState state);
  // For closing the connections that the new state refuses. `observer` must stay callable.
  void OnChange(std::function<void()> observer) { observers_.push_back(std::move(observer)); }

  const proto::SecurityState& state() const { return state_; }
  bool off() const { return state_.mode() == proto::SecurityState::OFF; }
  bool required() const { return state_.mode() == proto::SecurityState::REQUIRED; }
  // kPermissionDenied for a certificate that is revoked, or whose CA has been retired since the handshake.
  Status CheckNotRevoked(const PeerIdentity& peer) const;
  // The CA certificates, as TlsCredentials::trusted.
  std::string Trusted() const;
  TlsPolicy Policy() const { return {state_.mode() != proto::SecurityState::ENROLLING, state_.clear_payloads()}; }

 private:
  proto::SecurityState state_;
  std::string trusted_;
  std::multimap<std::string, int, std::less<>> revoked_;  // by name: the index in state_.revoked()
  std::vector<std::function<void()>> observers_;
};

inline Role RoleOf(proto::Principal::Role role) { return static_cast<Role>(role); }
inline proto::Principal::Role ToProto(Role role) { return static_cast<proto::Principal::Role>(role); }

}  // namespace picket
