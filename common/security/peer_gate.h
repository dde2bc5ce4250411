// The first check of every request, at a master, a standby and a chunkserver: whether the connection's peer may call
// the method. A connection that a new SecurityState refuses is closed; its peer is told why when it connects again.
// Runs on the server's executor.
#pragma once

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "common/security/security_view.h"

namespace picket {

class PeerGate {
 public:
  // REQUIRES: `security` does not change after this gate is destroyed.
  PeerGate(Env& env, SecurityView& security, RpcServer& server, ServerKind kind);
  PeerGate(const PeerGate&) = delete;

  // A request without TLS in mode OFF, to which only the rule on releases applies.
  bool Exempts(const RpcRequest& request) const { return request.identity == nullptr && security_.off(); }
  // kPermissionDenied, or kUnsupported for the caller's release, with the reason and the next step.
  Status Admit(const RpcRequest& request);

 private:
  Status AdmitPlaintext(proto::Method method) const;
  Status CheckExpiry(const PeerIdentity& peer, const MethodRule& rule);

  Env& env_;
  const SecurityView& security_;
  RpcServer& server_;
  const ServerKind kind_;
};

}  // namespace picket
