// As whom an S3 request runs, and under which locks. Runs on one executor.
#pragma once

#include <optional>

#include "client/gateway/base/context.h"
#include "client/gateway/http/exchange.h"
#include "client/gateway/s3/wire/signature.h"

namespace picket::gateway::s3 {

struct SignedClient {
  CallContext caller;
  std::optional<SignatureChain> chain = {};  // only on a secure gateway
};

// A secure gateway verifies the signature, and logs and audits a failure. Any other takes the key's ID as the user's
// name, and refuses requests that a web page has caused.
Task<S3Result<SignedClient>> Authenticate(Context& context, Exchange& http, const Request& request);

// Adds the sequencers in the session token, which the master then checks in the batch of each change. Any other token
// is refused, because a damaged sequencer must not lead to an unfenced write.
Task<S3Status> AddSequencers(Context& context, const Request& request, CallContext* caller);

}  // namespace picket::gateway::s3
