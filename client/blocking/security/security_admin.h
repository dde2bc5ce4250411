// What the calls of picket/security.h share.
#pragma once

#include "client/blocking/loop_thread.h"
#include "picket/security.h"
#include "proto/security.pb.h"

namespace picket::client {

Principal PublicPrincipal(const proto::Principal& principal);
std::string ModeName(proto::SecurityState::Mode mode);
picket::Result<proto::SecurityAdminResponse> SendAdmin(LoopThread* loop, const proto::SecurityAdminRequest& request);
// Asks for the status until the mode is at least `mode`, the newest CA signs, and every live server has that state.
picket::Result<proto::SecurityAdminResponse> AwaitSecurityState(LoopThread* loop, proto::SecurityState::Mode mode);

}  // namespace picket::client
