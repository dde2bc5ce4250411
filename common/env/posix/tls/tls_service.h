// The TLS side of a process's network: its current credentials and policy, and the streams that are made with them.
// Runs on the loop. Until it is given credentials it starts no thread and makes no call to OpenSSL.
#pragma once

#include <memory>
#include <string>

#include "common/env/posix/tls/handshaker.h"
#include "common/env/posix/tls/tls_context.h"
#include "common/env/posix/tls/tls_stream.h"

namespace picket::posix {

// The levels of protection, as ALPN names.
inline constexpr char kEncryptProtocol[] = "picket-encrypt";
inline constexpr char kAuthenticateProtocol[] = "picket-authenticate";

struct TlsLimits {
  Nanos handshake_timeout = 10s;                // of an accepted connection, from its first byte
  size_t max_handshakes = 1024;                 // of accepted connections
  uint64_t bytes_per_key = uint64_t{64} << 30;  // well below the limit of AES-GCM (RFC 8446, 5.5)
};

class TlsService {
 public:
  TlsService(Env& env, Loop& loop, TlsLimits limits) : env_(env), loop_(loop), limits_(limits) {}

  // As Net's. The same credentials and policy again change nothing.
  Status SetCredentials(const TlsCredentials& credentials, TlsPolicy policy);
  // Rises with each change.
  uint64_t generation() const { return generation_; }
  bool connects() const { return context_ != nullptr && policy_.connect; }
  bool accepts() const { return context_ != nullptr && context_->has_identity(); }
  bool allows_clear_payloads(bool local_socket) const;
  const TlsLimits& limits() const { return limits_; }

  // For Picket's frames, or else for HTTP. REQUIRES: accepts().
  std::shared_ptr<TlsStream> NewServer(bool framed, bool local_socket = false);
  // For Net::ListenForPublicTls. REQUIRES: accepts_public().
  std::shared_ptr<TlsStream> NewPublicServer();
  bool accepts_public() const { return public_ != nullptr || accepts(); }
  // New connections of such ports get this certificate instead of that of SetCredentials.
  void SetPublicContext(std::shared_ptr<const TlsContext> context) { public_ = std::move(context); }
  // REQUIRES: connects().
  std::shared_ptr<TlsStream> NewClient(const std::string& host, bool master_only, bool local_socket = false);
  // For Net::ConnectForTls. kInvalidArgument.
  Result<std::shared_ptr<TlsStream>> NewForeignClient(const std::string& host, const TlsCredentials& credentials,
                                                      const std::string& protocol);

  Handshaker& handshaker();
  void Stop();

 private:
  std::vector<std::string> Levels(bool local_socket) const;
  std::shared_ptr<TlsStream> NewStream(const std::shared_ptr<const TlsContext>& context, TlsStream::Options options);

  Env& env_;
  Loop& loop_;
  const TlsLimits limits_;
  std::shared_ptr<const TlsContext> context_;
  std::shared_ptr<const TlsContext> public_;
  TlsPolicy policy_;
  uint64_t generation_ = 0;
  std::shared_ptr<const TlsContext> foreign_;  // of the last NewForeignClient
  std::unique_ptr<Handshaker> handshaker_;
};

}  // namespace picket::posix
