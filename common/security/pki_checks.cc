// The functions of pki.h that judge certificates: reading an operator's CA, and verifying a chain.
#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "common/base/check.h"
#include "common/base/printable.h"
#include "common/security/pki.h"
#include "common/security/pki_internal.h"

namespace picket::pki {
namespace {

// What TLS connections demand (common/env/posix/tls).
constexpr int kSecurityLevel = 2;
constexpr int kSecurityBits = 112;
constexpr size_t kMaxPresentedBytes = 12 << 10;  // as PEM; leaves room for the leaf in a handshake's 16 KiB
constexpr size_t kMaxParents = 8;
constexpr size_t kMaxAuthorityFileBlocks = 256;

void FreeStack(STACK_OF(X509) * stack) { sk_X509_free(stack); }

std::vector<Certificate> ReadCertificates(std::string_view pem) {
  std::vector<Certificate> all;
  const Bio source = Reading(pem);
  while (Certificate certificate = ReadCertificate(source)) all.push_back(std::move(certificate));
  return all;
}

size_t Occurrences(std::string_view text, std::string_view part) {
  size_t count = 0;
  for (size_t at = text.find(part); at != std::string_view::npos; at = text.find(part, at + 1)) ++count;
  return count;
}

bool IsRoot(const Certificate& certificate) { return X509_self_signed(certificate.get(), 0) == 1; }

std::string SubjectOf(const X509* certificate) {
  std::array<char, 256> name{};
  X509_NAME_oneline(X509_get_subject_name(certificate), name.data(), name.size());
  return Printable(name.data());
}

std::string UtcText(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", parts) : "an unreadable time";
}

std::string DescribeFailure(X509_STORE_CTX* check) {
  const int error = X509_STORE_CTX_get_error(check);
  const X509* const at = X509_STORE_CTX_get_current_cert(check);
  if (at == nullptr) return X509_verify_cert_error_string(error);
  const std::string name =
      fmt::format("{}certificate '{}'", X509_STORE_CTX_get_error_depth(check) > 0 ? "CA " : "", SubjectOf(at));
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return name + " has expired; it was valid until " + UtcText(X509_get0_notAfter(at));
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return name + " is not valid before " + UtcText(X509_get0_notBefore(at));
    case X509_V_ERR_INVALID_PURPOSE:
      return name + " does not allow both serverAuth and clientAuth";
    case X509_V_ERR_PERMITTED_VIOLATION:
    case X509_V_ERR_EXCLUDED_VIOLATION:
      return "the CA's name constraints forbid a name in " + name;
    case X509_V_ERR_CA_KEY_TOO_SMALL:
      return name + " has a weak key; RSA needs at least 2048 bits";
    default:
      return name + ": " + X509_verify_cert_error_string(error);
  }
}

std::string ParentsOf(const Certificate& certificate, const std::vector<Certificate>& all) {
  std::string parents;
  const Certificate* child = &certificate;
  for (size_t depth = 0; depth < kMaxParents && !IsRoot(*child); ++depth) {
    const auto parent = std::ranges::find_if(
        all, [child](const Certificate& one) { return X509_check_issued(one.get(), child->get()) == X509_V_OK; });
    if (parent == all.end()) break;
    parents += Pem(*parent);
    child = &*parent;
  }
  return parents;
}

}  // namespace

Result<std::vector<Authority>> ParseAuthorities(std::string_view pem) {
  if (Occurrences(pem, "-----BEGIN ") > kMaxAuthorityFileBlocks) {
    return Invalid(fmt::format("it holds more than the limit of {} keys and certificates", kMaxAuthorityFileBlocks));
  }
  std::vector<Certificate> all = ReadCertificates(pem);
  if (all.size() < Occurrences(pem, "-----BEGIN CERTIFICATE-----")) return Invalid("it holds a damaged certificate");
  if (all.empty()) return Invalid("it holds no certificate in PEM format");
  std::ranges::sort(all, std::greater(),
                    [](const Certificate& one) { return WallNanosOf(X509_get0_notAfter(one.get())); });
  std::string problem = pem.contains("ENCRYPTED") ? "its private key is encrypted; 'openssl pkey' decrypts it"
                                                  : "it holds no private key";
  std::vector<Authority> found;
  const Bio keys = Reading(pem);
  while (const Key key = ReadKey(keys)) {
    problem = "its private key does not match any of its certificates";
    for (const Certificate& certificate : all) {
      if (X509_check_private_key(certificate.get(), key.get()) != 1) continue;
      if (X509_check_ca(certificate.get()) != 1) {
        problem = "'" + SubjectOf(certificate.get()) + "' is not a CA certificate: it needs CA:TRUE and keyCertSign";
      } else if (std::ranges::count(found, KeyId(certificate), &Authority::id) == 0) {
        found.push_back({Pem(key), Pem(certificate), KeyId(certificate), ParentsOf(certificate, all)});
      }
    }
  }
  ERR_clear_error();
  if (found.empty()) return Invalid(std::move(problem));
  return found;
}

Status Verify(std::string_view chain, std::string_view trusted, int64_t now_ns) {
  const std::vector<Certificate> presented = ReadCertificates(chain);
  if (presented.empty()) return Invalid("it holds no certificate");
  const std::unique_ptr<X509_STORE, Freed<X509_STORE_free>> store(X509_STORE_new());
  const std::unique_ptr<STACK_OF(X509), Freed<FreeStack>> untrusted(sk_X509_new_null());
  PICKET_CHECK(store && untrusted);
  for (const Certificate& anchor : ReadCertificates(trusted)) X509_STORE_add_cert(store.get(), anchor.get());
  for (const Certificate& one : presented) sk_X509_push(untrusted.get(), one.get());
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    const std::unique_ptr<X509_STORE_CTX, Freed<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
    PICKET_CHECK(check && X509_STORE_CTX_init(check.get(), store.get(), presented[0].get(), untrusted.get()) == 1);
    X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(check.get());
    X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_TRUSTED_FIRST);
    X509_VERIFY_PARAM_set_purpose(rules, purpose);
    X509_VERIFY_PARAM_set_auth_level(rules, kSecurityLevel);
    X509_VERIFY_PARAM_set_time(rules, now_ns / kNanosPerSecond);
    if (X509_verify_cert(check.get()) != 1) return Invalid(DescribeFailure(check.get()));
  }
  ERR_clear_error();
  return {};
}

Status VerifyIdentity(std::string_view identity, std::string_view trusted, int64_t now_ns) {
  const Key key = ReadKey(Reading(identity));
  const Certificate leaf = ReadCertificate(Reading(identity));
  if (!key || !leaf || X509_check_private_key(leaf.get(), key.get()) != 1) {
    return Invalid("the private key is missing or does not match the certificate");
  }
  return Verify(identity, trusted, now_ns);
}

std::string Intermediates(std::string_view chain) {
  std::string presented;
  for (const Certificate& one : ReadCertificates(chain)) {
    int bits = 0;
    X509_get_signature_info(one.get(), nullptr, nullptr, &bits, nullptr);
    if (IsRoot(one) || bits < kSecurityBits || presented.size() + Pem(one).size() > kMaxPresentedBytes) break;
    presented += Pem(one);
  }
  ERR_clear_error();
  return presented;
}

std::string LastCertificate(std::string_view pem) {
  const std::vector<Certificate> all = ReadCertificates(pem);
  return all.empty() ? "" : Pem(all.back());
}

std::string ForOtherClients(std::string_view pem) {
  std::string text;
  for (const Certificate& one : ReadCertificates(pem)) {
    text += Written([&](BIO* bio) { return PEM_write_bio_X509_AUX(bio, one.get()); });
  }
  return text;
}

bool IsSelfSigned(std::string_view pem) {
  const Certificate certificate = ReadCertificate(Reading(pem));
  return certificate && IsRoot(certificate);
}

bool HasNameConstraints(std::string_view pem) {
  return std::ranges::any_of(ReadCertificates(pem), [](const Certificate& one) {
    return X509_get_ext_by_NID(one.get(), NID_name_constraints, -1) >= 0;
  });
}

}  // namespace picket::pki
