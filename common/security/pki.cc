#include "common/security/pki.h"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <memory>
#include <ranges>

#include "common/base/check.h"
#include "common/base/printable.h"
#include "common/security/certificate_start.h"
#include "common/security/pki_internal.h"

namespace picket::pki {
namespace {

constexpr int64_t kBackdateSeconds = kBackdating / 1s;
constexpr Nanos kAuthorityLifetime = 24h * 365 * 20;
constexpr size_t kMaxCommonName = 64;  // RFC 5280

Certificate Unsigned(EVP_PKEY* key, uint64_t serial, int64_t now_ns, Nanos lifetime) {
  Certificate certificate(X509_new());
  X509* const x = certificate.get();
  PICKET_CHECK(x != nullptr && X509_set_version(x, X509_VERSION_3) == 1 && X509_set_pubkey(x, key) == 1 &&
               ASN1_INTEGER_set_uint64(X509_get_serialNumber(x), serial) == 1 &&
               ASN1_TIME_set(X509_getm_notBefore(x), now_ns / kNanosPerSecond - kBackdateSeconds) != nullptr &&
               ASN1_TIME_set(X509_getm_notAfter(x), (now_ns + lifetime.count()) / kNanosPerSecond) != nullptr);
  return certificate;
}

void SetCommonName(const Certificate& certificate, const std::string& name) {
  std::string ascii = name.substr(0, kMaxCommonName);
  std::ranges::replace_if(ascii, [](char c) { return c < ' ' || c > '~'; }, '_');
  PICKET_CHECK(X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate.get()), NID_commonName, MBSTRING_ASC,
                                          Octets(ascii), static_cast<int>(ascii.size()), -1, 0) == 1);
}

// `issuer` may be `certificate` itself.
Result<std::string> Signed(const Certificate& certificate, X509* issuer, EVP_PKEY* key, bool authority) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate.get(), nullptr, nullptr, 0);
  const auto extend = [&](int nid, const char* value) {
    const std::unique_ptr<X509_EXTENSION, Freed<X509_EXTENSION_free>> extension(
        X509V3_EXT_conf_nid(nullptr, &context, nid, value));
    return extension && X509_add_ext(certificate.get(), extension.get(), -1) == 1;
  };
  const bool has_key_id = X509_get_ext_by_NID(certificate.get(), NID_subject_key_identifier, -1) >= 0;
  const bool edwards = EVP_PKEY_is_a(key, "ED25519") == 1 || EVP_PKEY_is_a(key, "ED448") == 1;
  const bool done = X509_set_issuer_name(certificate.get(), X509_get_subject_name(issuer)) == 1 &&
                    extend(NID_basic_constraints, authority ? "critical,CA:TRUE" : "critical,CA:FALSE") &&
                    extend(NID_key_usage, authority ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
                    (authority || extend(NID_ext_key_usage, "serverAuth,clientAuth")) &&
                    (has_key_id || extend(NID_subject_key_identifier, "hash")) &&
                    (issuer == certificate.get() || extend(NID_authority_key_identifier, "keyid,issuer")) &&
                    X509_sign(certificate.get(), key, edwards ? nullptr : EVP_sha256()) > 0;
  if (!done) return Invalid("the CA's key cannot sign a certificate");
  return Pem(certificate);
}

Result<std::string> SignedBy(const Certificate& certificate, const Authority& issuer, bool authority) {
  const Certificate issuing = ReadCertificate(Reading(issuer.certificate));
  const Key key = ReadKey(Reading(issuer.key));
  if (!issuing || !key) return Invalid("the CA's key or certificate cannot be read");
  return Signed(certificate, issuing.get(), key.get(), authority);
}

void AddName(const AltNames& names, int type, const std::string& text) {
  ASN1_STRING* const value = type == GEN_IPADD ? a2i_IPADDRESS(text.c_str()) : ASN1_IA5STRING_new();
  GENERAL_NAME* const name = GENERAL_NAME_new();
  PICKET_CHECK(value != nullptr && name != nullptr);
  PICKET_CHECK(type == GEN_IPADD || ASN1_STRING_set(value, text.data(), static_cast<int>(text.size())) == 1);
  GENERAL_NAME_set0_value(name, type, value);
  PICKET_CHECK(sk_GENERAL_NAME_push(names.get(), name) > 0);
}

bool IsDecimal(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

// In the short form of RFC 5952. Empty unless there are 4 or 16 bytes.
std::string IpAddressText(std::string_view bytes) {
  const unsigned char* const octets = Octets(bytes);
  if (bytes.size() == 4) return fmt::format("{}.{}.{}.{}", octets[0], octets[1], octets[2], octets[3]);
  if (bytes.size() != 16) return "";
  std::string text = ":";
  for (size_t i = 0; i < bytes.size(); i += 2) text += fmt::format("{:x}:", octets[i] << 8 | octets[i + 1]);
  std::string zeros = ":0:0:";
  while (text.contains(zeros + "0:")) zeros += "0:";
  if (text.contains(zeros)) text.replace(text.find(zeros), zeros.size(), "::");
  if (!text.starts_with("::")) text.erase(0, 1);
  if (!text.ends_with("::")) text.pop_back();
  return text;
}

}  // namespace

bool IsIpAddress(const std::string& text) {
  const std::unique_ptr<ASN1_OCTET_STRING, Freed<ASN1_OCTET_STRING_free>> address(a2i_IPADDRESS(text.c_str()));
  ERR_clear_error();
  return address != nullptr;
}

std::string NewKey() {
  const Key key(EVP_EC_gen("P-256"));
  PICKET_CHECK(key != nullptr);
  return Pem(key);
}

Result<std::string> PublicKeyOf(std::string_view pem) {
  const Key key = ReadKey(Reading(pem));
  if (!key) return Invalid("it holds no unencrypted private key");
  return Written([&](BIO* bio) { return PEM_write_bio_PUBKEY(bio, key.get()); });
}

Authority NewAuthority(const std::string& common_name, int64_t now_ns) {
  Authority authority{.key = NewKey()};
  const Key key = ReadKey(Reading(authority.key));
  const Certificate certificate = Unsigned(key.get(), static_cast<uint64_t>(now_ns), now_ns, kAuthorityLifetime);
  authority.id = KeyId(certificate);
  SetCommonName(certificate, common_name + " " + authority.id.substr(0, 8));
  authority.certificate = Signed(certificate, certificate.get(), key.get(), /*authority=*/true).value();
  return authority;
}

Result<std::string> CrossSign(const Authority& issuer, const Authority& subject, int64_t now_ns) {
  const Certificate original = ReadCertificate(Reading(subject.certificate));
  if (!original) return Invalid("the new CA's certificate cannot be read");
  const Certificate certificate =
      Unsigned(X509_get0_pubkey(original.get()), static_cast<uint64_t>(now_ns), now_ns, kAuthorityLifetime);
  PICKET_CHECK(X509_set_subject_name(certificate.get(), X509_get_subject_name(original.get())) == 1);
  // What the new CA issues names it by this identifier.
  if (const int at = X509_get_ext_by_NID(original.get(), NID_subject_key_identifier, -1); at >= 0) {
    PICKET_CHECK(X509_add_ext(certificate.get(), X509_get_ext(original.get(), at), -1) == 1);
  }
  return SignedBy(certificate, issuer, /*authority=*/true);
}

bool IsAddress(const std::string& text) {
  constexpr std::string_view kNameBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._";
  if (text.empty() || text.size() > 253 || text.contains('\0')) return false;
  return text.find_first_not_of(kNameBytes) == std::string::npos || IsIpAddress(text);
}

// RFC 1123, section 2.1: a host name does not end with a number.
bool IsWellFormedAddress(const std::string& text) {
  constexpr size_t kMaxLabelBytes = 63;
  if (!IsAddress(text)) return false;
  if (text.contains(':')) return true;  // IPv6
  std::vector<std::string_view> labels;
  for (const auto label : std::views::split(text, '.')) labels.emplace_back(label.begin(), label.end());
  if (IsDecimal(labels.back())) {
    return labels.size() == 4 && std::ranges::all_of(labels, [](std::string_view part) {
             return IsDecimal(part) && (part.size() < 3 || (part.size() == 3 && part <= "255"));
           });
  }
  return std::ranges::all_of(labels, [](std::string_view label) {
    return !label.empty() && label.size() <= kMaxLabelBytes && !label.starts_with('-') && !label.ends_with('-');
  });
}

bool IsWildcardName(const std::string& text) {
  if (!text.starts_with("*.")) return false;
  const std::string domain = text.substr(2);
  return domain.contains('.') && IsWellFormedAddress("x." + domain);
}

Result<std::string> Issue(const Authority& issuer, const Subject& subject) {
  const Key key(PEM_read_bio_PUBKEY(Reading(subject.public_key).get(), nullptr, NoPassword, nullptr));
  std::array<char, 32> curve{};
  if (!key || EVP_PKEY_get_group_name(key.get(), curve.data(), curve.size(), nullptr) != 1 ||
      std::string_view(curve.data()) != SN_X9_62_prime256v1) {
    return Invalid("the public key is not an ECDSA P-256 key");
  }
  const Certificate certificate = Unsigned(key.get(), subject.serial, subject.now_ns, subject.lifetime);
  SetCommonName(certificate, subject.common_name);
  const AltNames names(GENERAL_NAMES_new());
  if (!subject.uri.empty()) AddName(names, GEN_URI, subject.uri);
  if (!subject.fingerprint_uri.empty()) AddName(names, GEN_URI, subject.fingerprint_uri);
  for (const std::string& address : subject.addresses) {
    if (!IsAddress(address) && !IsWildcardName(address))
      return Invalid("'" + Printable(Abbreviated(address)) + "' is not a host name or an IP address");
    AddName(names, IsIpAddress(address) ? GEN_IPADD : GEN_DNS, address);
  }
  if (sk_GENERAL_NAME_num(names.get()) > 0) {
    PICKET_CHECK(X509_add1_ext_i2d(certificate.get(), NID_subject_alt_name, names.get(), 0, X509V3_ADD_DEFAULT) == 1);
  }
  return SignedBy(certificate, issuer, /*authority=*/false);
}

Result<CertificateFacts> Inspect(std::string_view pem) {
  const Certificate certificate = ReadCertificate(Reading(pem));
  if (!certificate) return Invalid("it holds no certificate");
  CertificateFacts facts{.identity = {.role = Role::kUnverified}, .key_id = KeyId(certificate)};
  std::vector<std::string> uris;
  const AltNames names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate.get(), NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_URI) continue;
    const ASN1_STRING* const uri = name->d.uniformResourceIdentifier;
    const std::string_view text(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                                static_cast<size_t>(ASN1_STRING_length(uri)));
    facts.identity = ParseIdentityUri(text).value_or(facts.identity);
    uris.emplace_back(text);
  }
  facts.identity.SetFingerprint(uris, facts.key_id);
  ASN1_INTEGER_get_uint64(&facts.identity.serial, X509_get0_serialNumber(certificate.get()));
  facts.issued_ns = WallNanosOf(X509_get0_notBefore(certificate.get())) + kBackdateSeconds * kNanosPerSecond;
  facts.identity.expires_ns = WallNanosOf(X509_get0_notAfter(certificate.get()));
  ERR_clear_error();
  return facts;
}

bool Names(std::string_view pem, const std::string& address) {
  const Certificate certificate = ReadCertificate(Reading(pem));
  if (!certificate) return false;
  if (IsIpAddress(address)) return X509_check_ip_asc(certificate.get(), address.c_str(), 0) == 1;
  return X509_check_host(certificate.get(), address.data(), address.size(), X509_CHECK_FLAG_NEVER_CHECK_SUBJECT,
                         nullptr) == 1;
}

std::vector<std::string> AddressesIn(std::string_view pem) {
  const Certificate certificate = ReadCertificate(Reading(pem));
  if (!certificate) return {};
  const AltNames names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate.get(), NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> addresses;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const void* const value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
    if (type != GEN_DNS && type != GEN_IPADD) continue;
    const auto* const field = static_cast<const ASN1_STRING*>(value);
    std::string text(ASN1_STRING_get0_data(field), ASN1_STRING_get0_data(field) + ASN1_STRING_length(field));
    if (type == GEN_IPADD) text = IpAddressText(text);
    if (IsAddress(text) || IsWildcardName(text)) addresses.push_back(std::move(text));
  }
  return addresses;
}

bool IsIssuedBy(std::string_view pem, std::string_view authority) {
  const Certificate certificate = ReadCertificate(Reading(pem));
  const Certificate issuer = ReadCertificate(Reading(authority));
  const bool issued = certificate && issuer && X509_verify(certificate.get(), X509_get0_pubkey(issuer.get())) == 1;
  ERR_clear_error();
  return issued;
}

Result<std::string> ToDer(std::string_view certificate) {
  const Certificate parsed = ReadCertificate(Reading(certificate));
  if (!parsed) return Invalid("it holds no certificate");
  return Written([&](BIO* bio) { return i2d_X509_bio(bio, parsed.get()); });
}

Result<std::string> FromDer(std::string_view der) {
  const Certificate parsed(d2i_X509_bio(Reading(der).get(), nullptr));
  if (!parsed) return Invalid("it holds no certificate");
  return Pem(parsed);
}

}  // namespace picket::pki
