// The SASL mechanism for tokens and data keys: DIGEST-MD5, with the identifier as the user name. Runs on one executor.
#pragma once

#include <optional>
#include <string>

#include "client/gateway/auth/authenticator.h"
#include "client/gateway/auth/digest_md5.h"
#include "client/gateway/auth/sasl_mechanism.h"

namespace picket::gateway {

// The purpose and the identifier in a user name. A name that is malformed gives an identifier that is.
Credential CredentialNamed(std::string_view user_name, const DigestService& service);

class TokenMechanism final : public SaslMechanism {
 public:
  TokenMechanism(Context& context, const DigestService& service, Protection lowest, std::string address);

  // The server speaks first, and one Step ends the exchange.
  std::string Challenge() const { return exchange_.Challenge(lowest_); }
  Task<Result<SaslStep>> Step(std::string response) override;
  Task<Result<std::string>> Wrap(std::string message) override;
  Task<Result<std::string>> Unwrap(std::string token) override;

  // What the client has named. It has a password only after success.
  const Credential& credential() const { return credential_; }
  // For messages; empty if it is not known.
  std::string ClaimedUser() const;

 private:
  Authenticator& authenticator_;
  const Protection lowest_;
  const std::string address_;
  DigestExchange exchange_;
  Credential credential_;
  std::optional<DigestLayer> incoming_;
  std::optional<DigestLayer> outgoing_;
};

// The client's side of the same mechanism.
DigestExchange TokenExchange(Env& env, const DigestService& service, const hadoop::Token& token);

}  // namespace picket::gateway
