#include "client/gateway/auth/digest_md5.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <map>

#include "common/base/ascii.h"
#include "common/base/coding.h"
#include "common/base/hex.h"
#include "common/base/mutation.h"
#include "common/identity/cluster_secret.h"

namespace picket::gateway {
namespace {

using Directives = std::map<std::string, std::string>;

constexpr std::string_view kFirstNonceCount = "00000001";
constexpr size_t kDigestMacBytes = 10;
constexpr size_t kClearTrailerBytes = 6;  // the message type and the sequence number
// Go's client takes the first level of a challenge.
constexpr std::array kLevelsFromHighest = {Protection::kPrivacy, Protection::kIntegrity, Protection::kAuthentication};

std::string_view QopOf(Protection level) {
  if (level == Protection::kAuthentication) return "auth";
  return level == Protection::kIntegrity ? "auth-int" : "auth-conf";
}

std::string_view NameOfCipher(DigestCipher cipher) { return cipher == DigestCipher::kRc4 ? "rc4" : "3des"; }

// Removes 1 to 8 bytes, each of which holds their number. False if `message` does not end so.
bool RemoveDesPadding(std::string* message) {
  const size_t count = message->empty() ? 0 : static_cast<unsigned char>(message->back());
  if (count == 0 || count > kDesBlockBytes || !message->ends_with(std::string(count, message->back()))) return false;
  message->resize(message->size() - count);
  return true;
}

std::unexpected<Error> BadDigest(std::string_view problem) {
  return Fail(
      Error(Code::kPermissionDenied, fmt::format("the DIGEST-MD5 message {}", problem))
          .WithNextStep("check the client's version, and that nothing between it and the gateway changes data"));
}

std::string TakePrefix(std::string_view* text, size_t size) {
  std::string prefix(text->substr(0, size));
  text->remove_prefix(prefix.size());
  return prefix;
}

void SkipAnyOf(std::string_view* text, std::string_view set) { TakePrefix(text, text->find_first_not_of(set)); }

Result<std::string> TakeDirectiveValue(std::string_view* text) {
  if (!text->starts_with('"')) return TakePrefix(text, text->find_first_of(", \t\r\n"));
  text->remove_prefix(1);
  for (std::string value; !text->empty();) {
    value += TakePrefix(text, text->find_first_of("\"\\"));
    if (TakePrefix(text, 1) == "\"") return value;
    value += TakePrefix(text, 1);
  }
  return BadDigest("ends inside a quoted value");
}

Result<Directives> ParseDirectives(std::string_view text) {
  if (text.size() > kMaxDigestMessageBytes) return BadDigest(fmt::format("exceeds {} bytes", kMaxDigestMessageBytes));
  Directives directives;
  for (SkipAnyOf(&text, ", \t\r\n"); !text.empty(); SkipAnyOf(&text, ", \t\r\n")) {
    std::string name = Lowered(TakePrefix(&text, text.find_first_of("=, \t")));
    SkipAnyOf(&text, " \t");
    if (TakePrefix(&text, 1) != "=") return BadDigest("has a directive without a value");
    SkipAnyOf(&text, " \t");
    PICKET_ASSIGN(value, TakeDirectiveValue(&text));
    if (!directives.emplace(std::move(name), std::move(value)).second) return BadDigest("repeats a directive");
  }
  return directives;
}

// H(A1) of section 2.1.2.1.
std::string SessionKey(const DigestExchange& e) {
  const std::string secret = Md5Of(fmt::format("{}:{}:{}", e.user, e.service.realm, e.password));
  return Md5Of(fmt::format("{}:{}:{}{}{}", secret, e.nonce, e.client_nonce, e.authzid.empty() ? "" : ":", e.authzid));
}

std::string DigestProof(const DigestExchange& e, std::string_view method) {
  const std::string a2 = fmt::format("{}:{}{}", method, e.service.uri,
                                     e.level == Protection::kAuthentication ? "" : ":00000000000000000000000000000000");
  return BytesToHex(Md5Of(fmt::format("{}:{}:{}:{}:{}:{}", BytesToHex(SessionKey(e)), e.nonce, kFirstNonceCount,
                                      e.client_nonce, QopOf(e.level), BytesToHex(Md5Of(a2)))));
}

}  // namespace

std::string DigestExchange::Challenge(Protection lowest) const {
  std::string levels;
  for (const Protection offered : kLevelsFromHighest) {
    if (offered >= lowest) levels.append(levels.empty() ? "" : ",").append(QopOf(offered));
  }
  return fmt::format(R"(realm="{}",nonce="{}",qop="{}",charset=utf-8,{},algorithm=md5-sess)", service.realm, nonce,
                     levels, service.ciphers);
}

Result<std::string> DigestExchange::ReadResponse(std::string_view response, Protection lowest) {
  PICKET_ASSIGN(parsed, ParseDirectives(response));
  Directives& said = parsed;
  if (said["nonce"] != nonce || said["nc"] != kFirstNonceCount || said["realm"] != service.realm ||
      said["digest-uri"] != service.uri || said["cnonce"].empty()) {
    return BadDigest("does not answer this connection's challenge");
  }
  said.try_emplace("qop", QopOf(Protection::kAuthentication));
  const auto* const chosen = std::ranges::find(kLevelsFromHighest, std::string_view(said["qop"]), QopOf);
  if (chosen == kLevelsFromHighest.end() || (*chosen < lowest && !PICKET_MUTANT(gateway_lowest_protection))) {
    return Fail(Error(Code::kPermissionDenied, "the client chose a protection level that was not offered")
                    .WithNextStep(fmt::format("set its hadoop.rpc.protection to {}", ProtectionName(lowest))));
  }
  level = *chosen;
  cipher = said["cipher"] == NameOfCipher(DigestCipher::kTripleDes) ? DigestCipher::kTripleDes : DigestCipher::kRc4;
  if (level == Protection::kPrivacy && said["cipher"] != NameOfCipher(cipher)) {
    return BadDigest("names a cipher other than rc4 and 3des");
  }
  user = said["username"];
  authzid = said["authzid"];
  client_nonce = said["cnonce"];
  return said["response"];
}

Result<std::string> DigestExchange::Respond(std::string_view challenge) {
  PICKET_ASSIGN(parsed, ParseDirectives(challenge));
  nonce = parsed["nonce"];
  if (nonce.empty() || nonce.find_first_of("\"\\") != std::string::npos) return BadDigest("has no usable nonce");
  return fmt::format(
      R"(charset=utf-8,username="{}",realm="{}",nonce="{}",nc={},cnonce="{}",digest-uri="{}",response={},qop={}{})",
      user, service.realm, nonce, kFirstNonceCount, client_nonce, service.uri, ClientProof(), QopOf(level),
      level == Protection::kPrivacy ? fmt::format(",cipher={}", NameOfCipher(cipher)) : "");
}

std::string DigestExchange::ClientProof() const { return DigestProof(*this, "AUTHENTICATE"); }
std::string DigestExchange::ServerProof() const { return "rspauth=" + DigestProof(*this, ""); }

DigestLayer::DigestLayer(const DigestExchange& exchange, Direction direction)
    : DigestLayer(SessionKey(exchange), direction == kToServer ? "client-to-server" : "server-to-client", exchange) {}

DigestLayer::DigestLayer(const std::string& session_key, std::string_view direction, const DigestExchange& exchange)
    : mac_(Md5Of(fmt::format("{}Digest session key to {} signing key magic constant", session_key, direction))) {
  if (exchange.level != Protection::kPrivacy) return;
  sealing_key_ = Md5Of(fmt::format("{}Digest H(A1) to {} sealing key magic constant", session_key, direction));
  triple_des_ = exchange.cipher == DigestCipher::kTripleDes;
}

std::string DigestLayer::NextTrailer(std::string_view message) {
  std::string number;
  PutFixed<uint32_t>(&number, std::byteswap(sequence_));
  if (!PICKET_MUTANT(gateway_layer_sequence)) ++sequence_;
  std::string trailer = mac_.Of(number, message);
  trailer.resize(kDigestMacBytes);
  trailer.append({'\0', '\1'}).append(number);
  return trailer;
}

void DigestLayer::ApplyCipher(std::string* token, bool encrypt) {
  if (sealing_key_.empty()) return;
  if (!cipher_) cipher_ = triple_des_ ? NewTripleDes(sealing_key_, encrypt) : NewRc4(sealing_key_);
  cipher_->Apply({token->data(), token->size() - kClearTrailerBytes}, token->data());
}

std::string DigestLayer::Wrap(std::string message) {
  const std::string trailer = NextTrailer(message);
  const size_t padding = triple_des_ ? kDesBlockBytes - (message.size() + kDigestMacBytes) % kDesBlockBytes : 0;
  message.append(padding, static_cast<char>(padding)).append(trailer);
  ApplyCipher(&message, /*encrypt=*/true);
  return message;
}

Result<std::string> DigestLayer::Unwrap(std::string token) {
  if (token.size() < kDigestMacBytes + kClearTrailerBytes) return BadDigest("is too short to be protected");
  if (triple_des_ && (token.size() - kClearTrailerBytes) % kDesBlockBytes != 0) return BadDigest("ends inside a block");
  ApplyCipher(&token, /*encrypt=*/false);
  const std::string trailer = token.substr(token.size() - kDigestMacBytes - kClearTrailerBytes);
  token.resize(token.size() - trailer.size());
  // Bad padding gets the same work and the same answer as a bad MAC, or it would tell about the plaintext.
  const bool padded = !triple_des_ || RemoveDesPadding(&token);
  const bool signed_so = ConstantTimeEqual(NextTrailer(token), trailer) || PICKET_MUTANT(gateway_layer_mac);
  if (!padded || !signed_so) return BadDigest("was changed, repeated or reordered");
  return token;
}

}  // namespace picket::gateway
