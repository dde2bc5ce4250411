// What a client sends to the RPC and data ports of a secure gateway, up to and inside the security layer.
#include "client/gateway/auth/token_mechanism.h"
#include "common/base/base64.h"
#include "common/base/printable.h"
#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

using gateway::DigestExchange;
using gateway::DigestLayer;
using gateway::Protection;

DigestExchange SeedExchange() {
  return {.service = gateway::kDataDigest, .nonce = "n", .client_nonce = "c", .user = "u", .password = "p"};
}

// The input is a response, a challenge, a token, and a message to wrap.
void ParseDigest(std::string_view input) {
  DigestExchange server = SeedExchange();
  if (server.ReadResponse(input, Protection::kIntegrity)) {
    PICKET_CHECK(server.level >= Protection::kIntegrity && server.ClientProof().size() == 32);
  }
  DigestExchange client = SeedExchange();
  if (const auto response = client.Respond(input); response && response->size() <= gateway::kMaxDigestMessageBytes) {
    server.nonce = client.nonce;
    const auto proof = server.ReadResponse(*response, Protection::kPrivacy);
    PICKET_CHECK(proof && *proof == server.ClientProof());
  }
  const auto layer = [&server] { return DigestLayer(server, DigestLayer::kToServer); };
  const std::string bytes(input);
  PICKET_CHECK(layer().Unwrap(layer().Wrap(bytes)).value() == bytes);
  if (const auto message = layer().Unwrap(bytes)) PICKET_CHECK(layer().Wrap(*message) == bytes);
}

std::vector<std::string> DigestSeeds() {
  DigestExchange exchange = SeedExchange();
  const std::string challenge = exchange.Challenge(Protection::kAuthentication);
  DigestExchange with_3des = exchange;
  with_3des.cipher = gateway::DigestCipher::kTripleDes;
  return {challenge, exchange.Respond(challenge).value() + R"(, authzid = "a\"b")",
          with_3des.Respond(challenge).value(), DigestLayer(exchange, DigestLayer::kToServer).Wrap("message")};
}

// The input is a user name of DIGEST-MD5, and the identifier in one.
void ParseSaslName(std::string_view input) {
  PICKET_CHECK(FromBase64(ToBase64(input)) == input);
  for (const std::string& name : {std::string(input), ToBase64(input)}) {
    for (const auto& service : {gateway::kRpcDigest, gateway::kDataDigest}) {
      const auto claimed = gateway::ParseCredential(gateway::CredentialNamed(name, service));
      PICKET_CHECK(claimed ? !claimed->caller.user.empty() && IsPrintable(claimed->caller.user)
                           : claimed.error().detail == ErrorDetail::kInvalidToken);
    }
  }
}

std::vector<std::string> SaslNameSeeds() {
  const gateway::VerifiedClient client{.caller = {.user = "ann", .real_user = "hive"}, .user_key = "key"};
  const std::string identifier = client.Issue(TokenPurpose::kBlock, {}).identifier;
  return {identifier, "7 picket " + ToBase64(identifier)};
}

}  // namespace

const Target kDigestMd5{"digest_md5", "the messages and tokens of DIGEST-MD5", ParseDigest, DigestSeeds, 2000};
const Target kSaslName{"sasl_name", "the identifier of a block token or a data key", ParseSaslName, SaslNameSeeds,
                       2000};

}  // namespace picket::fuzz
