// The server's side of one SASL exchange (RFC 4422), and of the security layer that it agrees.
// Runs on one executor. At most one call of Step, Wrap or Unwrap is in progress at a time.
#pragma once

#include <optional>
#include <string>

#include "client/gateway/base/protection.h"
#include "common/base/error.h"
#include "common/env/task.h"

namespace picket::gateway {

struct SaslOutcome {
  std::string name;  // that the client has proved: a Kerberos principal, or the user name of DIGEST-MD5
  Protection level = Protection::kPrivacy;
  bool clear_requests = false;  // the client is of a kind that never wraps its requests
};

struct SaslStep {
  std::string token;                        // the next challenge, or the data that goes with success
  std::optional<SaslOutcome> outcome = {};  // set on success
};

class SaslMechanism {
 public:
  virtual ~SaslMechanism() = default;

  // Takes the client's next message. An error ends the exchange: kPermissionDenied refuses the client, and kUnavailable
  // sends it to another gateway.
  virtual Task<Result<SaslStep>> Step(std::string response) = 0;

  // One message of any size makes one token. REQUIRES: an outcome above kAuthentication.
  virtual Task<Result<std::string>> Wrap(std::string message) = 0;
  // kPermissionDenied for a token that is changed, repeated, out of order or protected less than agreed.
  virtual Task<Result<std::string>> Unwrap(std::string token) = 0;
};

}  // namespace picket::gateway
