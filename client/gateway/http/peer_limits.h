// Limits an HTTP connection of a secure gateway until one of its requests has authenticated (I290).
// Runs on one executor.
#pragma once

#include <algorithm>
#include <optional>

#include "client/gateway/auth/pending_peers.h"
#include "client/gateway/base/context.h"
#include "client/gateway/http/exchange.h"

namespace picket::gateway {

class HttpPeerLimits {
 public:
  HttpPeerLimits(Context& context, ByteStream& stream) : context_(context) {
    if (context.options.secure()) pending_.emplace(*context.pending_peers, stream);
  }

  void Apply(Exchange& http) {
    if (pending_ && context_.admission.CheckCertificate(*http.peer(), http.peer()->role)) pending_.reset();
    if (pending_) http.LimitConnection(std::min(kRequestTimeout, http.idle_timeout()), ++requests_ >= kMaxRequests);
  }
  void Lift(Exchange& http) {
    pending_.reset();
    http.LimitConnection(context_.options.idle_timeout, false);
  }
  bool lifted() const { return !pending_; }
  // For a request that needs no credential. The connection stays limited, but may be used again.
  void AllowNextRequest(Exchange& http) {
    requests_ = 0;
    http.LimitConnection(http.idle_timeout(), false);
  }

 private:
  static constexpr int kMaxRequests = 2;  // curl answers a challenge only on the same connection

  Context& context_;
  std::optional<PendingPeer> pending_;
  int requests_ = 0;
};

}  // namespace picket::gateway
