#include "common/env/posix/tls/tls_context.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/env/posix/tls/tls_peer.h"
#include "common/env/posix/tls/tls_stream.h"

namespace picket::posix {
namespace {

constexpr char kOwnGroup[] = "X25519";
constexpr char kOwnSuite[] = "TLS_AES_128_GCM_SHA256";
constexpr char kForeignGroups[] = "X25519:P-256:P-384:P-521";
constexpr char kForeignSuites[] = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
// Picket's keys are P-256, but an operator's CA and etcd may have others.
constexpr char kSignatureSchemes[] =
    "ecdsa_secp256r1_sha256:ecdsa_secp384r1_sha384:ecdsa_secp521r1_sha512:ed25519:ed448:"
    "rsa_pss_rsae_sha256:rsa_pss_rsae_sha384:rsa_pss_rsae_sha512:rsa_pss_pss_sha256:rsa_pss_pss_sha384:"
    "rsa_pss_pss_sha512:rsa_pkcs1_sha256:rsa_pkcs1_sha384:rsa_pkcs1_sha512";
constexpr long kMaxChainBytes = 16 << 10;
constexpr size_t kMaxPemBytes = 1 << 20;

OpenSslPtr<BIO> PemSource(const std::string& text) {
  OpenSslPtr<BIO> bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  PICKET_CHECK(bio != nullptr);
  return bio;
}

// OpenSSL would otherwise ask for the password of an encrypted key on the terminal.
int RefusePassword(char*, int, int, void*) { return -1; }

OpenSslPtr<X509> NextCertificate(const OpenSslPtr<BIO>& source) {
  return OpenSslPtr<X509>(PEM_read_bio_X509(source.get(), nullptr, RefusePassword, nullptr));
}

// Whether NextCertificate found nothing because the text had ended.
bool PemEnded() { return ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE; }

bool ConfigureTls(SSL_CTX* context) {
  SSL_CTX_clear_options(context, ~uint64_t{0});
  SSL_CTX_set_options(context, SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET | SSL_OP_ENABLE_MIDDLEBOX_COMPAT |
                                   SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_security_level(context, kTlsSecurityLevel);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_read_ahead(context, 0);  // what follows a record may be a payload outside TLS
  SSL_CTX_set_max_cert_list(context, kMaxChainBytes);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  TlsStream::InstallCallbacks(context);
  return SSL_CTX_set_min_proto_version(context, PICKET_MUTANT(tls_version) ? TLS1_2_VERSION : TLS1_3_VERSION) == 1 &&
         SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION) == 1 &&
         SSL_CTX_set1_groups_list(context, kOwnGroup) == 1 && SSL_CTX_set_ciphersuites(context, kOwnSuite) == 1 &&
         SSL_CTX_set1_sigalgs_list(context, kSignatureSchemes) == 1 &&
         SSL_CTX_set1_client_sigalgs_list(context, kSignatureSchemes) == 1 &&
         SSL_CTX_set_num_tickets(context, 0) == 1 && SSL_CTX_set_max_early_data(context, 0) == 1 &&
         SSL_CTX_set_block_padding(context, 0) == 1;
}

}  // namespace

void OpenSslFree::operator()(BIO* bio) const { BIO_free(bio); }
void OpenSslFree::operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
void OpenSslFree::operator()(SSL* ssl) const { SSL_free(ssl); }
void OpenSslFree::operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
void OpenSslFree::operator()(X509* certificate) const { X509_free(certificate); }
void OpenSslFree::operator()(X509_STORE* store) const { X509_STORE_free(store); }
void OpenSslFree::operator()(X509_STORE_CTX* context) const { X509_STORE_CTX_free(context); }

Result<std::shared_ptr<const TlsContext>> TlsContext::Make(const TlsCredentials& credentials) {
  return Load(credentials, /*verifies_peers=*/true);
}

Result<std::shared_ptr<const TlsContext>> TlsContext::ForPublicPort(const std::string& identity) {
  return Load({.identity = identity}, /*verifies_peers=*/false);
}

Result<std::shared_ptr<const TlsContext>> TlsContext::Load(const TlsCredentials& credentials, bool verifies_peers) {
  if (credentials.identity.size() > kMaxPemBytes || credentials.trusted.size() > kMaxPemBytes) {
    return Fail(Code::kInvalidArgument, "the TLS credentials are larger than 1 MiB");
  }
  auto made = std::make_shared<TlsContext>();
  made->credentials_ = credentials;
  ERR_clear_error();
  made->context_.reset(SSL_CTX_new(TLS_method()));
  if (!made->context_ || !ConfigureTls(made->context_.get())) {
    return Fail(Code::kInvalidArgument,
                "this system's OpenSSL does not provide TLS 1.3 with X25519 and AES-128-GCM: " + TakeOpenSslError());
  }
  Status loaded = verifies_peers ? made->LoadTrusted() : Status();
  if (loaded && (made->has_identity() || !verifies_peers)) loaded = made->LoadIdentity();
  ERR_clear_error();
  if (!loaded) return Fail(std::move(loaded).error());
  return made;
}

Status TlsContext::LoadTrusted() {
  trusted_.reset(X509_STORE_new());
  PICKET_CHECK(trusted_ != nullptr);
  const auto source = PemSource(credentials_.trusted);
  size_t count = 0;
  for (; const auto certificate = NextCertificate(source); ++count) {
    PICKET_CHECK(X509_STORE_add_cert(trusted_.get(), certificate.get()) == 1);
  }
  if (!PemEnded()) return Fail(Code::kInvalidArgument, "one of the CA certificates is malformed");
  if (count == 0) return Fail(Code::kInvalidArgument, "the list of CA certificates holds no certificate");
  return {};
}

Status TlsContext::LoadIdentity() {
  const auto invalid = [](const std::string& why) { return Fail(Code::kInvalidArgument, "the TLS identity " + why); };
  const OpenSslPtr<EVP_PKEY> key(
      PEM_read_bio_PrivateKey(PemSource(credentials_.identity).get(), nullptr, RefusePassword, nullptr));
  if (!key) return invalid("holds no unencrypted private key");
  const auto source = PemSource(credentials_.identity);
  const auto leaf = NextCertificate(source);
  if (!leaf) return invalid("holds no certificate");
  if (X509_check_private_key(leaf.get(), key.get()) != 1) return invalid("has a key that is not its certificate's");
  ERR_clear_error();
  if (SSL_CTX_use_certificate(context_.get(), leaf.get()) != 1 ||
      SSL_CTX_use_PrivateKey(context_.get(), key.get()) != 1) {
    return invalid("cannot be used: " + TakeOpenSslError());
  }
  while (const auto intermediate = NextCertificate(source)) {
    if (SSL_CTX_add1_chain_cert(context_.get(), intermediate.get()) != 1) {
      return invalid("has a CA certificate that cannot be used: " + TakeOpenSslError());
    }
  }
  if (!PemEnded()) return invalid("holds a malformed certificate");
  role_ = ClaimedIdentity(leaf.get()).role;
  return {};
}

bool TlsContext::IsOf(const TlsCredentials& credentials) const {
  return credentials.identity == credentials_.identity && credentials.trusted == credentials_.trusted &&
         credentials.cluster == credentials_.cluster &&
         credentials.accepts_expired_chunkservers == credentials_.accepts_expired_chunkservers;
}

OpenSslPtr<SSL> TlsContext::NewConnection(bool foreign) const {
  OpenSslPtr<SSL> ssl(SSL_new(context_.get()));
  PICKET_CHECK(ssl != nullptr);
  // A system that lacks one of them keeps Picket's own.
  if (foreign &&
      (SSL_set1_groups_list(ssl.get(), kForeignGroups) != 1 || SSL_set_ciphersuites(ssl.get(), kForeignSuites) != 1)) {
    ERR_clear_error();
  }
  return ssl;
}

}  // namespace picket::posix
