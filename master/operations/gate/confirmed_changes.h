// The requests that a master serves only while chunkservers confirm its history (I1460). Pure.
#pragma once

#include "common/rpc/server.h"
#include "proto/security.pb.h"

namespace picket {

// Of a request with a mutation ID.
inline bool NeedsConfirmation(proto::Method method) {
  switch (method) {
    case proto::SAFE_MODE:  // an operator's way out
    // A restore ends all sessions and mounts anyway, so these promise nothing that it could break.
    case proto::ATTACH:
    case proto::DETACH:
    case proto::RELEASE:
    case proto::RECOVER_LEASE:
    // These have no effect unless chunkservers obey, and they refuse a replaced master.
    case proto::ADD_CHUNK:
    case proto::GRANT:
      return false;
    default:
      return true;
  }
}

// These changes have no mutation ID. A chunkserver may need its invitation before it can confirm anything.
inline bool ChangesSecurity(const RpcRequest& request) {
  if (request.method != proto::SECURITY_ADMIN) return request.method == proto::ENABLE_SECURITY;
  using Admin = proto::SecurityAdminRequest;
  const auto& admin = request.As<Admin>();
  if (admin.action() == Admin::STATUS || admin.action() == Admin::LIST) return false;
  const bool invites = admin.action() == Admin::ADD || admin.action() == Admin::INVITE;
  return !invites || admin.principal().role() != proto::Principal::CHUNKSERVER;
}

}  // namespace picket
