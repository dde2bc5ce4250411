// DIGEST-MD5 (RFC 2831) as Hadoop uses it: initial authentication only, and RC4 as the only cipher. Pure.
// Errors quote nothing of a message. REQUIRES: CheckHadoopCiphers has succeeded.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "client/gateway/auth/ciphers.h"
#include "client/gateway/base/protection.h"

namespace picket::gateway {

inline constexpr size_t kMaxDigestMessageBytes = 4096;

struct DigestService {
  std::string_view realm;
  std::string_view uri;
};
inline constexpr DigestService kRpcDigest{"default", "/default"};
inline constexpr DigestService kDataDigest{"0", "hdfs/0"};

// What both sides know once the client has answered. Each side fills in the password itself.
struct DigestExchange {
  DigestService service;
  std::string nonce = {};
  std::string client_nonce = {};
  std::string user = {};
  std::string authzid = {};
  Protection level = Protection::kPrivacy;
  std::string password = {};

  // The server's side. ReadResponse returns the client's proof, which must equal ClientProof.
  std::string Challenge(Protection lowest) const;
  Result<std::string> ReadResponse(std::string_view response, Protection lowest);
  // The client's side. REQUIRES: `user` and `client_nonce` need no escapes.
  Result<std::string> Respond(std::string_view challenge);

  std::string ClientProof() const;
  // The server's whole last message.
  std::string ServerProof() const;
};

// One direction of the security layer.
class DigestLayer {
 public:
  enum Direction : uint8_t { kToServer, kToClient };
  DigestLayer(const DigestExchange& exchange, Direction direction);

  std::string Wrap(std::string message);
  // kPermissionDenied for a token that is changed, repeated or out of order. The layer is then unusable.
  Result<std::string> Unwrap(std::string token);

 private:
  DigestLayer(const std::string& session_key, std::string_view direction, Protection level);
  // What follows the next message: its MAC, the message type and its number.
  std::string NextTrailer(std::string_view message);
  void ApplyCipher(std::string* token);

  HmacMd5 mac_;
  std::unique_ptr<StreamCipher> cipher_;  // null below kPrivacy
  uint32_t sequence_ = 0;
};

}  // namespace picket::gateway
