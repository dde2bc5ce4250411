#include "client/core/delegation.h"

#include <utility>

namespace picket {
namespace {

Task<Result<proto::CheckCredentialResponse>> CheckCredential(FileSystem* fs, proto::CheckCredentialRequest request,
                                                             Mono deadline) {
  co_return co_await fs->master().Read<proto::CheckCredentialResponse>(proto::CHECK_CREDENTIAL, request, deadline);
}

}  // namespace

Task<Result<proto::DelegationResponse>> CallDelegation(FileSystem* fs, proto::DelegationRequest request) {
  const bool changes = request.action() != proto::DelegationRequest::LIST &&
                       request.action() != proto::DelegationRequest::LIST_ACCESS_KEYS;
  co_return co_await fs->ChangeIf<proto::DelegationResponse>(changes, proto::DELEGATION, request);
}

Task<Result<HadoopToken>> IssueDelegationToken(FileSystem* fs, std::string renewer) {
  PICKET_CO_TRY(CheckRenewerName(renewer));
  proto::DelegationRequest request;
  // Hadoop goes on with the token alone, so it must carry the caller's locks.
  const bool fenced = !fs->call().sequencers.empty();
  request.set_action(fenced ? proto::DelegationRequest::ISSUE_FENCED : proto::DelegationRequest::ISSUE);
  request.set_renewer(std::move(renewer));
  PICKET_CO_ASSIGN(response, co_await CallDelegation(fs, std::move(request)));
  co_return HadoopToken{EncodeTokenIdentifier(response.token()), response.password()};
}

Task<Result<int64_t>> RenewDelegationToken(FileSystem* fs, std::string identifier) {
  proto::DelegationRequest request;
  request.set_action(proto::DelegationRequest::RENEW);
  request.set_identifier(std::move(identifier));
  PICKET_CO_ASSIGN(response, co_await CallDelegation(fs, std::move(request)));
  co_return response.token().expires_ms();
}

Task<Status> CancelDelegationToken(FileSystem* fs, std::string identifier) {
  proto::DelegationRequest request;
  request.set_action(proto::DelegationRequest::CANCEL);
  request.set_identifier(std::move(identifier));
  PICKET_CO_TRY(co_await CallDelegation(fs, std::move(request)));
  co_return Status();
}

Task<Result<proto::CheckCredentialResponse>> CheckDelegationToken(FileSystem* fs, std::string identifier,
                                                                  Mono deadline) {
  proto::CheckCredentialRequest request;
  request.set_identifier(std::move(identifier));
  return CheckCredential(fs, std::move(request), deadline);
}

Task<Result<proto::CheckCredentialResponse>> CheckGatewayClient(FileSystem* fs, const CallContext& client,
                                                                Mono deadline) {
  proto::CheckCredentialRequest request;
  request.set_user(client.user);
  request.set_real_user(client.real_user);
  request.set_client_address(client.client_address);
  request.set_authentication(client.authentication);
  return CheckCredential(fs, std::move(request), deadline);
}

Task<Result<proto::CheckCredentialResponse>> CheckAccessKey(FileSystem* fs, std::string id, Mono deadline) {
  proto::CheckCredentialRequest request;
  request.set_identifier(std::move(id));
  request.set_access_key(true);
  request.set_knows_scopes(true);
  return CheckCredential(fs, std::move(request), deadline);
}

}  // namespace picket
