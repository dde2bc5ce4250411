// The algorithms that Hadoop's protocols prescribe. They come from an OpenSSL library context of their own, so that TLS
// never sees RC4.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <string_view>

#include "client/gateway/base/byte_stream.h"

namespace picket::gateway {

inline constexpr size_t kCipherKeyBytes = 16;  // of every cipher's key, and of an IV of AES
inline constexpr size_t kDesBlockBytes = 8;

// kUnsupported if OpenSSL lacks an algorithm. Everything else here requires that it has succeeded.
Status CheckHadoopCiphers();

std::string Md5Of(std::string_view bytes);
std::unique_ptr<StreamCipher> NewRc4(std::string_view key);
// Two-key 3DES in CBC mode, with the keys and the IV that RFC 2831 §2.4 takes from `key`. It takes only whole blocks.
std::unique_ptr<StreamCipher> NewTripleDes(std::string_view key, bool encrypt);
std::unique_ptr<StreamCipher> NewAesCtr(std::string_view key, std::string_view iv);

class HmacMd5 {
 public:
  explicit HmacMd5(std::string key);
  // Of `first` followed by `second`.
  std::string Of(std::string_view first, std::string_view second);

 private:
  std::string key_;
  std::unique_ptr<EVP_MAC_CTX, void (*)(EVP_MAC_CTX*)> context_;
};

}  // namespace picket::gateway
