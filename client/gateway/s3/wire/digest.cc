#include "client/gateway/s3/wire/digest.h"

#include <isa-l/crc.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>

#include <array>
#include <boost/endian/conversion.hpp>

#include "common/base/check.h"
#include "common/base/crc32c.h"

namespace picket::gateway::s3 {
namespace {

// All three CRCs are reflected, and begin and end with an inversion. In the order of Algorithm.
struct CrcModel {
  uint64_t polynomial;
  int bits;
  constexpr uint64_t TimesX(uint64_t value) const { return (value >> 1) ^ ((value & 1) * polynomial); }
};
constexpr std::array<CrcModel, 3> kCrcModels = {{{0xedb88320, 32}, {0x82f63b78, 32}, {0x9a6c9329ac4bc9b5, 64}}};

constexpr CrcModel ModelOf(Algorithm algorithm) { return kCrcModels[static_cast<size_t>(algorithm)]; }

// Table k has the remainder of a byte that k zero bytes follow ("slicing by 8").
constexpr auto kCrc64Tables = [] {
  std::array<std::array<uint64_t, 256>, 8> tables{};
  constexpr CrcModel kModel = ModelOf(Algorithm::kCrc64Nvme);
  for (size_t byte = 0; byte < 256; ++byte) {
    uint64_t remainder = byte;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) remainder = kModel.TimesX(remainder);
      table[byte] = remainder;
    }
  }
  return tables;
}();

// ISA-L has this one only from release 2.31.
uint64_t Crc64Nvme(uint64_t crc, const unsigned char* data, size_t size) {
  crc = ~crc;
  for (; size >= 8; data += 8, size -= 8) {
    const uint64_t word = crc ^ boost::endian::load_little_u64(data);
    crc = 0;
    for (size_t i = 0; i < 8; ++i) crc ^= kCrc64Tables[7 - i][(word >> (8 * i)) & 0xff];
  }
  for (; size > 0; ++data, --size) crc = (crc >> 8) ^ kCrc64Tables[0][(crc ^ *data) & 0xff];
  return ~crc;
}

uint64_t MultiplyModulo(CrcModel model, uint64_t a, uint64_t b) {
  uint64_t product = 0;
  for (int bit = model.bits - 1; bit >= 0; --bit, b = model.TimesX(b)) product ^= ((a >> bit) & 1) * b;
  return product;
}

std::string CrcBytes(CrcModel model, uint64_t crc) {
  std::string bytes;
  for (int shift = model.bits - 8; shift >= 0; shift -= 8) bytes += static_cast<char>(crc >> shift);
  return bytes;
}

// With EVP_sha256() and the like, OpenSSL would look the algorithm up by its name for each digest.
const EVP_MD* MethodOf(Algorithm algorithm) {
  static const EVP_MD* const md5 = EVP_MD_fetch(nullptr, "MD5", nullptr);
  static const EVP_MD* const sha1 = EVP_MD_fetch(nullptr, "SHA1", nullptr);
  static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  if (algorithm == Algorithm::kMd5) return md5;
  return algorithm == Algorithm::kSha1 ? sha1 : sha256;
}

EVP_MAC_CTX* NewHmacContext(std::string digest) {
  EVP_MAC* const method = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
  PICKET_CHECK(method != nullptr);
  EVP_MAC_CTX* const context = EVP_MAC_CTX_new(method);
  EVP_MAC_free(method);
  const std::array parameters = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest.data(), 0),
                                 OSSL_PARAM_construct_end()};
  PICKET_CHECK(context != nullptr && EVP_MAC_CTX_set_params(context, parameters.data()) == 1);
  return context;
}

// A copy needs no look-ups either.
EVP_MAC_CTX* CopyHmacContext(Algorithm algorithm) {
  static const EVP_MAC_CTX* const sha1 = NewHmacContext("SHA1");
  static const EVP_MAC_CTX* const sha256 = NewHmacContext("SHA256");
  return EVP_MAC_CTX_dup(algorithm == Algorithm::kSha1 ? sha1 : sha256);
}

}  // namespace

Hasher::Hasher(Algorithm algorithm)
    : algorithm_(algorithm), hash_(IsCrc(algorithm) ? nullptr : EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  if (!IsCrc(algorithm)) PICKET_CHECK(hash_ && EVP_DigestInit_ex(hash_.get(), MethodOf(algorithm), nullptr) == 1);
}

void Hasher::Update(std::string_view bytes) {
  if (bytes.empty()) return;
  const auto* data = reinterpret_cast<const unsigned char*>(bytes.data());
  switch (algorithm_) {
    case Algorithm::kCrc32:
      crc_ = crc32_gzip_refl(static_cast<uint32_t>(crc_), data, bytes.size());
      break;
    case Algorithm::kCrc32c:
      crc_ = Crc32c(bytes, static_cast<uint32_t>(crc_));
      break;
    case Algorithm::kCrc64Nvme:
      crc_ = Crc64Nvme(crc_, data, bytes.size());
      break;
    default:
      PICKET_CHECK(EVP_DigestUpdate(hash_.get(), data, bytes.size()) == 1);
  }
}

std::string Hasher::Finish() {
  if (IsCrc(algorithm_)) return CrcBytes(ModelOf(algorithm_), crc_);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  PICKET_CHECK(EVP_DigestFinal_ex(hash_.get(), digest.data(), &size) == 1);
  return {digest.begin(), digest.begin() + size};
}

std::string DigestOf(Algorithm algorithm, std::string_view bytes) {
  Hasher hasher(algorithm);
  hasher.Update(bytes);
  return hasher.Finish();
}

Hmac::Hmac(Algorithm algorithm) : context_(CopyHmacContext(algorithm), EVP_MAC_CTX_free) { PICKET_CHECK(context_); }

std::string Hmac::Of(std::string_view key, std::string_view bytes) {
  // To OpenSSL, a null pointer means the previous key.
  const auto* key_data = reinterpret_cast<const unsigned char*>(key.empty() ? "" : key.data());
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  size_t size = 0;
  PICKET_CHECK(EVP_MAC_init(context_.get(), key_data, key.size(), nullptr) == 1);
  PICKET_CHECK(EVP_MAC_update(context_.get(), reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size()) == 1);
  PICKET_CHECK(EVP_MAC_final(context_.get(), digest.data(), &size, digest.size()) == 1);
  return {digest.begin(), digest.begin() + size};
}

// crc(A B) = crc(A) * x^(8 |B|) + crc(B), modulo the polynomial.
std::string CombineCrcs(Algorithm algorithm, std::span<const PartDigest> parts) {
  const CrcModel model = ModelOf(algorithm);
  std::array<uint64_t, 64> powers{uint64_t{1} << (model.bits - 9)};  // x^(8 * 2^i)
  for (size_t i = 1; i < powers.size(); ++i) powers[i] = MultiplyModulo(model, powers[i - 1], powers[i - 1]);
  uint64_t crc = 0;
  for (const PartDigest& part : parts) {
    for (size_t i = 0; i < powers.size(); ++i) {
      if (((part.size >> i) & 1) != 0) crc = MultiplyModulo(model, crc, powers[i]);
    }
    uint64_t next = 0;
    for (const char byte : part.digest) next = next << 8 | static_cast<unsigned char>(byte);
    crc ^= next;
  }
  return CrcBytes(model, crc);
}

}  // namespace picket::gateway::s3
