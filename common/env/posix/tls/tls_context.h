// One set of credentials in OpenSSL's form, and the settings of every TLS connection. Immutable, so any thread may use
// it. Nothing depends on the system's openssl.cnf: whatever that file can set for TLS is set here again.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>

#include "common/base/error.h"
#include "common/env/peer.h"

namespace picket::posix {

// Declared here so that OpenSSL's large headers stay out of the files that include this one.
struct OpenSslFree {
  void operator()(BIO* bio) const;
  void operator()(EVP_PKEY* key) const;
  void operator()(SSL* ssl) const;
  void operator()(SSL_CTX* context) const;
  void operator()(X509* certificate) const;
  void operator()(X509_STORE* store) const;
  void operator()(X509_STORE_CTX* context) const;
};
template <class T>
using OpenSslPtr = std::unique_ptr<T, OpenSslFree>;

class TlsContext {
 public:
  // kInvalidArgument.
  static Result<std::shared_ptr<const TlsContext>> Make(const TlsCredentials& credentials);
  // For a server that verifies no client. `identity` is as in TlsCredentials. kInvalidArgument.
  static Result<std::shared_ptr<const TlsContext>> ForPublicPort(const std::string& identity);

  bool IsOf(const TlsCredentials& credentials) const;
  bool has_identity() const { return !credentials_.identity.empty(); }
  // Of its own certificate.
  Role role() const { return role_; }
  const std::string& cluster() const { return credentials_.cluster; }
  bool accepts_expired_chunkservers() const { return credentials_.accepts_expired_chunkservers; }
  X509_STORE* trusted() const { return trusted_.get(); }

  // A connection with X25519 and TLS_AES_128_GCM_SHA256 only. `foreign`: the peer is another program, and may choose
  // among the usual groups and all standard TLS 1.3 suites.
  OpenSslPtr<SSL> NewConnection(bool foreign) const;

 private:
  static Result<std::shared_ptr<const TlsContext>> Load(const TlsCredentials& credentials, bool verifies_peers);
  Status LoadIdentity();
  Status LoadTrusted();

  TlsCredentials credentials_;
  Role role_ = Role::kUnverified;
  OpenSslPtr<SSL_CTX> context_;
  OpenSslPtr<X509_STORE> trusted_;
};

}  // namespace picket::posix
