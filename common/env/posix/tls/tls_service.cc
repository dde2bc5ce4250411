#include "common/env/posix/tls/tls_service.h"

#include "common/base/mutation.h"

namespace picket::posix {

Status TlsService::SetCredentials(const TlsCredentials& credentials, TlsPolicy policy) {
  if (context_ == nullptr || !context_->IsOf(credentials)) {
    PICKET_ASSIGN(context, TlsContext::Make(credentials));
    context_ = std::move(context);
  } else if (policy == policy_) {
    return {};
  }
  policy_ = policy;
  ++generation_;
  return {};
}

// A master's payloads are metadata, not chunk bytes.
bool TlsService::allows_clear_payloads(bool local_socket) const {
  const bool locally = local_socket && (!policy_.encrypt_locally || PICKET_MUTANT(local_socket_encrypts_on_demand));
  return ((policy_.clear_payloads || locally) && context_->role() != Role::kMaster) || PICKET_MUTANT(tls_clear_policy);
}

std::vector<std::string> TlsService::Levels(bool local_socket) const {
  if (allows_clear_payloads(local_socket)) return {kAuthenticateProtocol, kEncryptProtocol};
  return {kEncryptProtocol};
}

std::shared_ptr<TlsStream> TlsService::NewStream(const std::shared_ptr<const TlsContext>& context,
                                                 TlsStream::Options options) {
  options.bytes_per_key = limits_.bytes_per_key;
  return std::make_shared<TlsStream>(context, std::move(options),
                                     [&env = env_](size_t size) { return env.Allocate(size); });
}

std::shared_ptr<TlsStream> TlsService::NewServer(bool framed, bool local_socket) {
  if (framed) return NewStream(context_, {.server = true, .protocols = Levels(local_socket)});
  return NewStream(context_, {.server = true, .foreign = true, .protocols = {"http/1.1", "http/1.0"}});
}

std::shared_ptr<TlsStream> TlsService::NewPublicServer() {
  return NewStream(public_ != nullptr ? public_ : context_,
                   {.server = true, .foreign = true, .public_port = true, .protocols = {"http/1.1", "http/1.0"}});
}

std::shared_ptr<TlsStream> TlsService::NewClient(const std::string& host, bool master_only, bool local_socket) {
  return NewStream(context_, {.master_only = master_only, .host = host, .protocols = Levels(local_socket)});
}

Result<std::shared_ptr<TlsStream>> TlsService::NewForeignClient(const std::string& host,
                                                                const TlsCredentials& credentials,
                                                                const std::string& protocol) {
  if (foreign_ == nullptr || !foreign_->IsOf(credentials)) {
    PICKET_ASSIGN(context, TlsContext::Make(credentials));
    foreign_ = std::move(context);
  }
  TlsStream::Options options{.foreign = true, .host = host};
  if (!protocol.empty()) options.protocols = {protocol};
  return NewStream(foreign_, std::move(options));
}

Handshaker& TlsService::handshaker() {
  if (handshaker_ == nullptr) handshaker_ = std::make_unique<Handshaker>(env_, loop_, limits_.max_handshakes);
  return *handshaker_;
}

void TlsService::Stop() {
  if (handshaker_ != nullptr) handshaker_->Stop();
}

}  // namespace picket::posix
