#include "client/gateway/auth/token_mechanism.h"

#include "common/base/base64.h"
#include "common/base/mutation.h"
#include "common/identity/cluster_secret.h"

namespace picket::gateway {
namespace {

std::string NewDigestNonce(Env& env) {
  constexpr size_t kNonceBytes = 24;
  return ToBase64(env.RandomBytes(kNonceBytes));
}

}  // namespace

Credential CredentialNamed(std::string_view user_name, const DigestService& service) {
  const bool for_data = service.uri == kDataDigest.uri;
  if (for_data && user_name.contains(' ')) {  // the key's ID, its pool and its nonce
    return {TokenPurpose::kDataKey, FromBase64(user_name.substr(user_name.rfind(' ') + 1)).value_or("")};
  }
  std::string identifier = FromBase64(user_name).value_or("");
  constexpr char kExpiryTag = 8;  // the first byte of hadoop::Claims
  const bool of_block = for_data || identifier.starts_with(kExpiryTag);
  return {of_block ? TokenPurpose::kBlock : TokenPurpose::kDelegation, std::move(identifier)};
}

TokenMechanism::TokenMechanism(Context& context, const DigestService& service, Protection lowest, std::string address)
    : authenticator_(*context.authenticator),
      lowest_(lowest),
      address_(std::move(address)),
      exchange_{.service = service, .nonce = NewDigestNonce(context.env)} {}

Task<Result<SaslStep>> TokenMechanism::Step(std::string response) {
  PICKET_CO_TRY(CheckHadoopCiphers());
  PICKET_CO_ASSIGN(proof, exchange_.ReadResponse(response, lowest_));
  credential_ = CredentialNamed(exchange_.user, exchange_.service);
  PICKET_CO_ASSIGN(password, co_await authenticator_.PasswordOf(credential_, address_));
  exchange_.password = ToBase64(password);
  if (!ConstantTimeEqual(proof, exchange_.ClientProof()) && !PICKET_MUTANT(gateway_digest_proof)) {
    co_return Fail(WrongPassword(credential_.purpose));
  }
  credential_.password = std::move(password);
  incoming_.emplace(exchange_, DigestLayer::kToServer);
  outgoing_.emplace(exchange_, DigestLayer::kToClient);
  co_return SaslStep{exchange_.ServerProof(), SaslOutcome{exchange_.user, exchange_.level}};
}

Task<Result<std::string>> TokenMechanism::Wrap(std::string message) { co_return outgoing_->Wrap(std::move(message)); }

Task<Result<std::string>> TokenMechanism::Unwrap(std::string token) { co_return incoming_->Unwrap(std::move(token)); }

std::string TokenMechanism::ClaimedUser() const {
  const auto claimed = ParseCredential(credential_);
  return claimed ? claimed->caller.user : "";
}

DigestExchange TokenExchange(Env& env, const DigestService& service, const hadoop::Token& token) {
  return {.service = service,
          .client_nonce = NewDigestNonce(env),
          .user = ToBase64(token.identifier()),
          .password = ToBase64(token.password())};
}

}  // namespace picket::gateway
