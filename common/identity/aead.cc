#include "common/identity/aead.h"

#include <openssl/evp.h>

#include <memory>

#include "common/base/check.h"

namespace picket {
namespace {

constexpr size_t kAeadNonceBytes = 12;
constexpr size_t kAeadTagBytes = 16;

using AeadContext = std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)>;

const unsigned char* In(std::string_view text) { return reinterpret_cast<const unsigned char*>(text.data()); }
unsigned char* Out(char* at) { return reinterpret_cast<unsigned char*>(at); }
int SizeOf(std::string_view text) { return static_cast<int>(text.size()); }

}  // namespace

std::string AeadSeal(Env& env, std::string_view key, std::string_view context, std::string_view plain) {
  std::string sealed = env.RandomBytes(kAeadNonceBytes);
  sealed.resize(kAeadNonceBytes + plain.size() + kAeadTagBytes);
  char* const body = &sealed[kAeadNonceBytes];
  const AeadContext cipher(EVP_CIPHER_CTX_new(), &EVP_CIPHER_CTX_free);
  int n = 0;
  const bool done = cipher && EVP_EncryptInit_ex(cipher.get(), EVP_aes_256_gcm(), nullptr, In(key), In(sealed)) == 1 &&
                    EVP_EncryptUpdate(cipher.get(), nullptr, &n, In(context), SizeOf(context)) == 1 &&
                    EVP_EncryptUpdate(cipher.get(), Out(body), &n, In(plain), SizeOf(plain)) == 1 &&
                    EVP_EncryptFinal_ex(cipher.get(), Out(body + plain.size()), &n) == 1 &&
                    EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_GET_TAG, kAeadTagBytes, body + plain.size()) == 1;
  PICKET_CHECK(done);
  return sealed;
}

std::optional<std::string> AeadOpen(std::string_view key, std::string_view context, std::string_view sealed) {
  if (sealed.size() < kAeadNonceBytes + kAeadTagBytes) return std::nullopt;
  const std::string_view body = sealed.substr(kAeadNonceBytes, sealed.size() - kAeadNonceBytes - kAeadTagBytes);
  std::string tag(sealed.substr(kAeadNonceBytes + body.size()));
  std::string plain(body.size(), '\0');
  const AeadContext cipher(EVP_CIPHER_CTX_new(), &EVP_CIPHER_CTX_free);
  int n = 0;
  const bool opened = cipher &&
                      EVP_DecryptInit_ex(cipher.get(), EVP_aes_256_gcm(), nullptr, In(key), In(sealed)) == 1 &&
                      EVP_DecryptUpdate(cipher.get(), nullptr, &n, In(context), SizeOf(context)) == 1 &&
                      EVP_DecryptUpdate(cipher.get(), Out(plain.data()), &n, In(body), SizeOf(body)) == 1 &&
                      EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_SET_TAG, kAeadTagBytes, tag.data()) == 1 &&
                      EVP_DecryptFinal_ex(cipher.get(), Out(plain.data() + plain.size()), &n) == 1;
  if (!opened) return std::nullopt;
  return plain;
}

}  // namespace picket
