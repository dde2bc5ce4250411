#include "client/gateway/auth/ciphers.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/provider.h>

#include <array>

namespace picket::gateway {
namespace {

constexpr size_t kMd5DigestBytes = 16;

// Lives as long as the process. An algorithm that is missing is null.
struct HadoopAlgorithms {
  OSSL_LIB_CTX* library = OSSL_LIB_CTX_new();
  std::array<OSSL_PROVIDER*, 2> providers{OSSL_PROVIDER_load(library, "default"),
                                          OSSL_PROVIDER_load(library, "legacy")};
  EVP_MD* md5 = EVP_MD_fetch(library, "MD5", nullptr);
  EVP_MAC* hmac = EVP_MAC_fetch(library, "HMAC", nullptr);
  EVP_CIPHER* rc4 = EVP_CIPHER_fetch(library, "RC4", nullptr);
  EVP_CIPHER* triple_des = EVP_CIPHER_fetch(library, "DES-EDE-CBC", nullptr);
  EVP_CIPHER* aes_ctr = EVP_CIPHER_fetch(library, "AES-128-CTR", nullptr);
};

const HadoopAlgorithms& Algorithms() {
  static const HadoopAlgorithms kAlgorithms;
  return kAlgorithms;
}

const unsigned char* Octets(std::string_view bytes) { return reinterpret_cast<const unsigned char*>(bytes.data()); }
unsigned char* Octets(std::string* bytes) { return reinterpret_cast<unsigned char*>(bytes->data()); }

class EvpStreamCipher final : public StreamCipher {
 public:
  EvpStreamCipher(const EVP_CIPHER* cipher, std::string_view key, const unsigned char* iv, bool encrypt = true) {
    PICKET_CHECK(context_ && key.size() == kCipherKeyBytes);
    PICKET_CHECK(EVP_CipherInit_ex2(context_.get(), cipher, Octets(key), iv, encrypt ? 1 : 0, nullptr) == 1);
    EVP_CIPHER_CTX_set_padding(context_.get(), 0);
  }

  void Apply(std::string_view in, void* out) override {
    int written = 0;
    PICKET_CHECK(in.empty() || EVP_CipherUpdate(context_.get(), static_cast<unsigned char*>(out), &written, Octets(in),
                                                static_cast<int>(in.size())) == 1);
  }

 private:
  const std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)> context_{EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free};
};

}  // namespace

Status CheckHadoopCiphers() {
  const HadoopAlgorithms& all = Algorithms();
  const bool ciphers = all.rc4 != nullptr && all.triple_des != nullptr && all.aes_ctr != nullptr;
  if (all.md5 != nullptr && all.hmac != nullptr && ciphers) return {};
  ERR_clear_error();
  return Fail(Error(Code::kUnsupported, "the gateway's OpenSSL lacks RC4, 3DES or MD5, which Hadoop's tokens need")
                  .WithNextStep("install OpenSSL's legacy provider there and restart it, or use swebhdfs://"));
}

std::string Md5Of(std::string_view bytes) {
  std::string digest(kMd5DigestBytes, '\0');
  PICKET_CHECK(EVP_Digest(bytes.data(), bytes.size(), Octets(&digest), nullptr, Algorithms().md5, nullptr) == 1);
  return digest;
}

HmacMd5::HmacMd5(std::string key)
    : key_(std::move(key)), context_(EVP_MAC_CTX_new(Algorithms().hmac), EVP_MAC_CTX_free) {
  std::string digest = "MD5";
  const std::array parameters{OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest.data(), 0),
                              OSSL_PARAM_construct_end()};
  PICKET_CHECK(context_ && EVP_MAC_CTX_set_params(context_.get(), parameters.data()) == 1);
}

std::string HmacMd5::Of(std::string_view first, std::string_view second) {
  std::string mac(kMd5DigestBytes, '\0');
  size_t size = 0;
  // OpenSSL before 3.0.3 does not start afresh unless it is given the key again.
  PICKET_CHECK(EVP_MAC_init(context_.get(), Octets(key_), key_.size(), nullptr) == 1 &&
               EVP_MAC_update(context_.get(), Octets(first), first.size()) == 1 &&
               EVP_MAC_update(context_.get(), Octets(second), second.size()) == 1 &&
               EVP_MAC_final(context_.get(), Octets(&mac), &size, mac.size()) == 1);
  return mac;
}

std::unique_ptr<StreamCipher> NewRc4(std::string_view key) {
  return std::make_unique<EvpStreamCipher>(Algorithms().rc4, key, nullptr);
}

std::unique_ptr<StreamCipher> NewTripleDes(std::string_view key, bool encrypt) {
  PICKET_CHECK(key.size() == kCipherKeyBytes);
  // Each byte of the two DES keys has the next seven bits of `key`, and a parity bit that OpenSSL ignores.
  std::string keys(kCipherKeyBytes, '\0');
  for (size_t i = 0; i < keys.size(); ++i) {
    const unsigned char* const at = Octets(key) + 7 * i / 8;
    keys[i] = static_cast<char>((at[0] << 8 | at[1]) >> (8 - 7 * i % 8));
  }
  const std::string_view iv = key.substr(kCipherKeyBytes - kDesBlockBytes);
  return std::make_unique<EvpStreamCipher>(Algorithms().triple_des, keys, Octets(iv), encrypt);
}

std::unique_ptr<StreamCipher> NewAesCtr(std::string_view key, std::string_view iv) {
  PICKET_CHECK(iv.size() == kCipherKeyBytes);
  return std::make_unique<EvpStreamCipher>(Algorithms().aes_ctr, key, Octets(iv));
}

}  // namespace picket::gateway
