// OpenSSL's objects and their conversions, for the implementation of pki.h.
#pragma once

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>

#include "common/base/check.h"
#include "common/base/error.h"
#include "common/base/hex.h"

namespace picket::pki {

inline constexpr int64_t kNanosPerSecond = 1'000'000'000;

template <auto kFree>
struct Freed {
  template <class T>
  void operator()(T* object) const {
    kFree(object);
  }
};
using Bio = std::unique_ptr<BIO, Freed<BIO_free>>;
using Key = std::unique_ptr<EVP_PKEY, Freed<EVP_PKEY_free>>;
using Certificate = std::unique_ptr<X509, Freed<X509_free>>;
using AltNames = std::unique_ptr<GENERAL_NAMES, Freed<GENERAL_NAMES_free>>;

inline const unsigned char* Octets(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
inline Bio Reading(std::string_view text) {
  // OpenSSL's clean-up at exit would come before the end of a global client, whose thread still uses TLS.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  return Bio(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())));
}
// OpenSSL would otherwise ask for the password of an encrypted key on the terminal.
inline int NoPassword(char*, int, int, void*) { return -1; }

// OpenSSL's error queue must be empty for the thread's next TLS call.
inline std::unexpected<Error> Invalid(std::string what) {
  ERR_clear_error();
  return Fail(Code::kInvalidArgument, std::move(what));
}

inline Key ReadKey(const Bio& bio) {
  Key key(PEM_read_bio_PrivateKey(bio.get(), nullptr, NoPassword, nullptr));
  ERR_clear_error();
  return key;
}

inline Certificate ReadCertificate(const Bio& bio) {
  Certificate certificate(PEM_read_bio_X509(bio.get(), nullptr, NoPassword, nullptr));
  ERR_clear_error();
  return certificate;
}

inline std::string Written(const std::function<int(BIO*)>& write) {
  const Bio bio(BIO_new(BIO_s_mem()));
  PICKET_CHECK(bio && write(bio.get()) == 1);
  char* data = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(bio.get(), &data));
  return {data, size};
}

inline std::string Pem(const Certificate& certificate) {
  return Written([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate.get()); });
}

inline std::string Pem(const Key& key) {
  return Written(
      [&](BIO* bio) { return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr); });
}

inline std::string KeyId(const Certificate& certificate) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  PICKET_CHECK(X509_pubkey_digest(certificate.get(), EVP_sha256(), digest.data(), &size) == 1);
  return BytesToHex(std::string(digest.begin(), digest.begin() + size));
}

inline int64_t WallNanosOf(const ASN1_TIME* time) {
  const std::unique_ptr<ASN1_TIME, Freed<ASN1_TIME_free>> origin(ASN1_TIME_set(nullptr, 0));
  int days = 0;
  int seconds = 0;
  ASN1_TIME_diff(&days, &seconds, origin.get(), time);
  return std::clamp<int64_t>(int64_t{days} * 86'400 + seconds, 0, INT64_MAX / kNanosPerSecond) * kNanosPerSecond;
}

}  // namespace picket::pki
