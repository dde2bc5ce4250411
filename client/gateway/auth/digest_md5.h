// DIGEST-MD5 (RFC 2831) as Hadoop uses it: initial authentication only, with the ciphers RC4 and 3DES. Pure.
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
  std::string_view ciphers;  // the directives that offer them
};
// Java takes 3DES wherever it is offered, which would make its calls much slower and limit a connection's safe volume.
// It ignores an unknown directive (§2.1.1), while hdfs-native reads this one as `cipher`.
inline constexpr DigestService kRpcDigest{"default", "/default", R"(cipher="rc4",x-cipher="rc4,3des")"};
// Here the cipher protects only two AES keys.
inline constexpr DigestService kDataDigest{"0", "hdfs/0", R"(cipher="rc4,3des")"};

// The client chooses. Go knows only RC4, and hdfs-native only 3DES.
enum class DigestCipher : uint8_t { kRc4, kTripleDes };

// What both sides know once the client has answered. Each side fills in the password itself.
struct DigestExchange {
  DigestService service;
  std::string nonce = {};
  std::string client_nonce = {};
  std::string user = {};
  std::string authzid = {};
  Protection level = Protection::kPrivacy;
  DigestCipher cipher = DigestCipher::kRc4;  // at kPrivacy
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

// One direction of the security layer. An object either wraps or unwraps.
class DigestLayer {
 public:
  enum Direction : uint8_t { kToServer, kToClient };
  DigestLayer(const DigestExchange& exchange, Direction direction);

  std::string Wrap(std::string message);
  // kPermissionDenied for a token that is changed, repeated or out of order. The layer is then unusable.
  Result<std::string> Unwrap(std::string token);

 private:
  DigestLayer(const std::string& session_key, std::string_view direction, const DigestExchange& exchange);
  // What follows the next message: its MAC, the message type and its number.
  std::string NextTrailer(std::string_view message);
  void ApplyCipher(std::string* token, bool encrypt);

  HmacMd5 mac_;
  std::string sealing_key_;               // empty below kPrivacy
  bool triple_des_ = false;               // which pads each message to whole blocks
  std::unique_ptr<StreamCipher> cipher_;  // from the first message on
  uint32_t sequence_ = 0;
};

}  // namespace picket::gateway
