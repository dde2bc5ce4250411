// Keys and X.509 certificates, as PEM texts. All cryptography is OpenSSL's; keys are ECDSA P-256.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "common/env/peer.h"
#include "common/env/task.h"
#include "common/identity/cluster_secret.h"

namespace picket::pki {

std::string NewKey();
// Of the first private key in `pem`. kInvalidArgument.
Result<std::string> PublicKeyOf(std::string_view pem);

struct Authority {
  std::string key;
  std::string certificate;
  std::string id;            // PeerIdentity::issuer of what it signs
  std::string parents = {};  // the certificates above an intermediate CA, as far as known, its issuer first
};
// Self-signed, valid for twenty years.
Authority NewAuthority(const std::string& common_name, int64_t now_ns);
// For every key in `pem`, its CA certificate that expires last. kInvalidArgument, with the cause, if there is none.
Result<std::vector<Authority>> ParseAuthorities(std::string_view pem);
// A certificate for the key and the name of `subject`, signed by `issuer`.
Result<std::string> CrossSign(const Authority& issuer, const Authority& subject, int64_t now_ns);

struct Subject {
  std::string public_key;
  std::string common_name;
  std::string uri = {};                     // PeerIdentity::Uri
  std::vector<std::string> addresses = {};  // host names and IP addresses
  uint64_t serial = 0;
  int64_t now_ns = 0;
  Nanos lifetime{};
  std::string fingerprint_uri = {};  // PeerIdentity::FingerprintUri
};
// Usable by clients and by servers. kInvalidArgument for a key that is not P-256, or a malformed address.
Result<std::string> Issue(const Authority& issuer, const Subject& subject);
bool IsIpAddress(const std::string& text);
bool IsAddress(const std::string& text);
// Stricter than IsAddress, for what an operator types: also refuses malformed labels and mistyped IPv4 addresses.
bool IsWellFormedAddress(const std::string& text);
// Whether it is "*." and a well-formed domain of at least two labels, which is all that TLS clients accept.
bool IsWildcardName(const std::string& text);

struct CertificateFacts {
  PeerIdentity identity;  // `role` is kUnverified without Picket's URI; `issuer` is not set
  std::string key_id;     // Authority::id, if it is a CA
  int64_t issued_ns = 0;
};
// Of the first certificate in `pem`; verifies nothing. kInvalidArgument.
Result<CertificateFacts> Inspect(std::string_view pem);
// Whether the first certificate in `pem` is valid for that host name or IP address.
bool Names(std::string_view pem, const std::string& address);
// The host names, wildcard names and IP addresses of that certificate.
std::vector<std::string> AddressesIn(std::string_view pem);
// Whether the first certificate in `pem` is signed with the key of the first in `authority`.
bool IsIssuedBy(std::string_view pem, std::string_view authority);
// Of the first certificate in `pem`.
bool IsSelfSigned(std::string_view pem);
// Of any certificate in `pem`.
bool HasNameConstraints(std::string_view pem);

// Whether a peer with these trust anchors accepts the first certificate of `chain`, both from a client and from a
// server. kInvalidArgument, with the cause.
Status Verify(std::string_view chain, std::string_view trusted, int64_t now_ns);
// The same, and `identity` must hold that certificate's key.
Status VerifyIdentity(std::string_view identity, std::string_view trusted, int64_t now_ns);

// The part of a CA's chain that is sent after a leaf. It ends before the root, and before what TLS would refuse.
std::string Intermediates(std::string_view chain);
std::string LastCertificate(std::string_view pem);
// As TRUSTED CERTIFICATE blocks, which Picket skips but OpenSSL's clients, such as Python, load from a CA file.
std::string ForOtherClients(std::string_view pem);

Result<std::string> ToDer(std::string_view certificate);
Result<std::string> FromDer(std::string_view der);
using picket::Sha256;

}  // namespace picket::pki
