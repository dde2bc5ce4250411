// The setting `owner_only`. Without TLS a client can claim to be any user, so a private server must not read a request
// of another account at all.
//
// I1270: such a server serves a connection only if the kernel says that its peer is the server's own user or root. A
// peer that cannot be identified is refused. Every listener asks the gate directly after accept(2). Runs on the loop.
#pragma once

#include <sys/types.h>

#include <optional>

#include "common/env/env.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/loop.h"

namespace picket::posix {

class OwnerGate {
 public:
  // Further refused clients are disconnected without a reason.
  static constexpr size_t kMaxReplies = 16;
  static constexpr size_t kMaxRequestBytes = 16 << 10;
  static constexpr Nanos kReplyPatience = 5s;
  static constexpr Nanos kWarningInterval = 1min;

  // Without `owner_only` it admits everybody.
  OwnerGate(Env& env, Loop& loop, bool owner_only);

  // Returns the accepted socket if its peer is admitted. Otherwise it returns none, tells the peer why, and closes.
  UniqueFd Admit(UniqueFd socket);

 private:
  // kPermissionDenied; any other error is not the peer's fault, or cannot reach it.
  Status Check(int socket) const;
  Task<> Reply(UniqueFd socket, Error refusal);

  Env& env_;
  Loop& loop_;
  const bool owner_only_;
  const std::optional<uid_t> unmapped_uid_;  // what every user outside this process's user namespace appears as
  size_t replies_ = 0;
  Mono quiet_until_;
};

}  // namespace picket::posix
