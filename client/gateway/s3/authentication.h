// As whom an S3 request runs, and under which locks. Runs on one executor.
#pragma once

#include <optional>

#include "client/gateway/base/client_locks.h"
#include "client/gateway/base/context.h"
#include "client/gateway/http/exchange.h"
#include "client/gateway/s3/wire/signature.h"

namespace picket::gateway::s3 {

struct SignedClient {
  CallContext caller;
  std::optional<SignatureChain> chain = {};  // only on a secure gateway
  std::string fenced_key = {};               // the access key's ID, if it is a fenced one
  ClientLocks locks = {};                    // in the key's ID, without security
};

// A secure gateway needs TLS or one of s3_proxies. Any other needs a Host that is its own.
S3Status CheckConnection(Context& context, const Exchange& http, const Request& request);

// A secure gateway verifies the signature, and logs and audits a failure. Any other takes the key's ID as the user's
// name. `form` has the fields of a form upload, or is null. Any other request without a signature is anonymous.
Task<S3Result<SignedClient>> Authenticate(Context& context, Exchange& http, const Request& request, const Fields* form);

// Adds the sequencers in the key's ID and the session token, which the master then checks in the batch of each change.
// Any other token is refused, because a damaged sequencer must not lead to an unfenced write.
Task<S3Status> AddSequencers(Context& context, const Request& request, SignedClient* client);

// The master abandons a file whose lock has ended, and its writer then meets various errors. This finds that cause.
Task<S3Error> ExplainByFencedKey(Context& context, std::string key_id, S3Error error);

}  // namespace picket::gateway::s3
