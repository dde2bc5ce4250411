#include "common/env/posix/tls/tls_peer.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket::posix {
namespace {

constexpr int kMaxIntermediates = 8;

std::string PublicKeyId(const X509* certificate) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  PICKET_CHECK(X509_pubkey_digest(certificate, EVP_sha256(), digest.data(), &size) == 1);
  return BytesToHex(std::string(digest.begin(), digest.begin() + size));
}

int64_t ExpiryOf(const X509* certificate) {
  constexpr int64_t kSecond = 1'000'000'000;
  std::tm time{};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) != 1) return 0;
  return std::clamp<int64_t>(::timegm(&time), 0, INT64_MAX / kSecond) * kSecond;
}

// Lets the verification go on after the leaf has been found expired, and notes that.
int TolerateExpiredLeaf(int valid, X509_STORE_CTX* check) {
  if (valid == 1) return 1;
  if (X509_STORE_CTX_get_error(check) != X509_V_ERR_CERT_HAS_EXPIRED || X509_STORE_CTX_get_error_depth(check) != 0) {
    return 0;
  }
  static_cast<PeerIdentity*>(X509_STORE_CTX_get_app_data(check))->expired = !PICKET_MUTANT(tls_expiry);
  return 1;
}

// The cluster's CA dates nothing ahead, so a certificate from the future shows only that a clock is or was wrong. To
// refuse it would lock its holder out for as long as the master's clock was ahead (I1160).
int TolerateWrongClock(int valid, X509_STORE_CTX* check) {
  if (valid != 1 && X509_STORE_CTX_get_error(check) == X509_V_ERR_CERT_NOT_YET_VALID) return 1;
  return TolerateExpiredLeaf(valid, check);
}

std::string ChainProblem(int error, const std::string& host) {
  switch (error) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      return "its certificate is of another CA";
    case X509_V_ERR_INVALID_CA:
    case X509_V_ERR_KEYUSAGE_NO_CERTSIGN:
      return "its certificate was signed by one that is not a CA";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "its certificate is not valid yet, so one of the two clocks is wrong";
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "the certificate of its CA has expired";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return "its certificate does not name " + Printable(host);
    default:
      return std::string("its certificate is not valid: ") + X509_verify_cert_error_string(error);
  }
}

PeerIdentity Unverified(std::string problem) { return {.role = Role::kUnverified, .problem = std::move(problem)}; }

// `problem` is empty if the chain is accepted. `host`, unless empty, must be among the leaf's names.
PeerIdentity VerifyChain(const TlsContext& context, X509_STORE_CTX* presented, int purpose, const std::string& host) {
  X509* const leaf = X509_STORE_CTX_get0_cert(presented);
  PeerIdentity peer = ClaimedIdentity(leaf);
  const OpenSslPtr<X509_STORE_CTX> check(X509_STORE_CTX_new());
  PICKET_CHECK(check != nullptr);
  if (X509_STORE_CTX_init(check.get(), context.trusted(), leaf, X509_STORE_CTX_get0_untrusted(presented)) != 1) {
    return Unverified("its certificate cannot be verified");
  }
  X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(check.get());
  X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_TRUSTED_FIRST);
  X509_VERIFY_PARAM_set_purpose(rules, purpose);
  X509_VERIFY_PARAM_set_depth(rules, kMaxIntermediates);
  X509_VERIFY_PARAM_set_auth_level(rules, kTlsSecurityLevel);
  X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  if (!host.empty() && !PICKET_MUTANT(tls_host_name) && X509_VERIFY_PARAM_set1_ip_asc(rules, host.c_str()) != 1 &&
      X509_VERIFY_PARAM_set1_host(rules, host.data(), host.size()) != 1) {
    return Unverified(ChainProblem(X509_V_ERR_HOSTNAME_MISMATCH, host));
  }
  X509_STORE_CTX_set_app_data(check.get(), &peer);
  X509_STORE_CTX_set_verify_cb(check.get(), host.empty() ? TolerateWrongClock : TolerateExpiredLeaf);
  if (X509_verify_cert(check.get()) != 1 && !PICKET_MUTANT(tls_chain)) {
    return Unverified(ChainProblem(X509_STORE_CTX_get_error(check.get()), host));
  }
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check.get());
  if (sk_X509_num(chain) > 1) peer.issuer = PublicKeyId(sk_X509_value(chain, 1));
  return peer;
}

PeerIdentity VerifyMember(const TlsContext& context, X509_STORE_CTX* presented, int purpose) {
  PeerIdentity peer = VerifyChain(context, presented, purpose, "");
  if (!peer.problem.empty()) return peer;
  if (peer.role == Role::kUnverified) return Unverified("its certificate names no Picket identity");
  if (peer.cluster != context.cluster() && !PICKET_MUTANT(tls_cluster)) {
    return Unverified(fmt::format("its certificate is of cluster {}, not {}", Printable(Abbreviated(peer.cluster)),
                                  context.cluster()));
  }
  return peer;
}

}  // namespace

PeerIdentity ClaimedIdentity(X509* certificate) {
  PeerIdentity peer;
  int found = 0;
  std::vector<std::string> uris;
  auto* const names =
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names, i);
    if (name->type != GEN_URI) continue;
    const ASN1_STRING* const uri = name->d.uniformResourceIdentifier;
    uris.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                      static_cast<size_t>(ASN1_STRING_length(uri)));
    auto parsed = ParseIdentityUri(uris.back());
    if (parsed && ++found == 1) peer = std::move(*parsed);
  }
  GENERAL_NAMES_free(names);
  // A serial that does not fit could not be revoked.
  if (found != 1 || ASN1_INTEGER_get_uint64(&peer.serial, X509_get0_serialNumber(certificate)) != 1) {
    return Unverified("");
  }
  peer.expires_ns = ExpiryOf(certificate);
  peer.SetFingerprint(uris, PublicKeyId(certificate));
  return peer;
}

PeerIdentity JudgeClient(const TlsContext& context, X509_STORE_CTX* presented) {
  return VerifyMember(context, presented, X509_PURPOSE_SSL_CLIENT);
}

Result<PeerIdentity> JudgeServer(const TlsContext& context, X509_STORE_CTX* presented, bool master_only,
                                 const std::string& host) {
  const bool member = !context.cluster().empty();
  PICKET_CHECK(member || !host.empty());
  PeerIdentity peer = member ? VerifyMember(context, presented, X509_PURPOSE_SSL_SERVER)
                             : VerifyChain(context, presented, X509_PURPOSE_SSL_SERVER, host);
  const auto refused = [](std::string cause, std::string next_step) {
    return Fail(Error(Code::kPermissionDenied, std::move(cause)).WithNextStep(std::move(next_step)));
  };
  if (!peer.problem.empty()) {
    return refused(peer.problem, member ? "check the address, and that the credentials are that cluster's current ones"
                                        : "check the address, the CA file and the server's certificate");
  }
  if (peer.expired && !(peer.role == Role::kChunkserver && context.accepts_expired_chunkservers())) {
    return refused("its certificate has expired", "check both clocks, and have the server's certificate renewed");
  }
  const bool serves = peer.role == Role::kMaster || (peer.role == Role::kChunkserver && !master_only);
  if (member && !serves && !PICKET_MUTANT(tls_server_role)) {
    return refused(fmt::format("its certificate is that of a {}, not of a {}", RoleName(peer.role),
                               master_only ? "master" : "master or chunkserver"),
                   "check the address");
  }
  return peer;
}

std::string TakeOpenSslError() {
  const char* const reason = ERR_reason_error_string(ERR_peek_error());
  std::string text = reason != nullptr ? reason : "unknown error";
  ERR_clear_error();
  return text;
}

}  // namespace picket::posix
