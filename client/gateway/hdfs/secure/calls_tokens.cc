// The calls for delegation tokens and data keys. The master decides who may get, renew and cancel a token.
#include "client/core/delegation.h"
#include "client/gateway/auth/authenticator.h"
#include "client/gateway/hdfs/calls.h"

namespace picket::gateway {
namespace {

Status CheckAuthenticated(const GatewayActor& actor) {
  if (actor.verified) return {};
  return Fail(Error(Code::kUnsupported,
                    std::string(actor.request.operation) + ": Picket does not support this without authentication")
                  .WithNextStep("configure the client with picket gateway config"));
}

// An unauthenticated client gets none, as from HDFS without security.
Task<Status> GetTokenCall(GatewayActor& actor, const hadoop::Text& request, hadoop::TokenMessage* response) {
  if (!actor.verified) co_return Status();
  PICKET_CO_TRY(CheckText("the renewer", request.value()));
  Result<std::string> renewer;
  if (!request.value().empty()) renewer = actor.context.authenticator->UserOf(request.value());
  if (!renewer) co_return Fail(std::move(renewer).error());
  PICKET_CO_ASSIGN(issued, co_await IssueDelegationToken(&actor.fs, std::move(*renewer)));
  hadoop::Token* token = response->mutable_token();
  token->set_identifier(issued.identifier);
  token->set_password(issued.password);
  token->set_kind(std::string(kHdfsTokenKind));
  token->mutable_service();  // the client fills it in
  co_return Status();
}

Task<Status> RenewTokenCall(GatewayActor& actor, const hadoop::TokenMessage& request, hadoop::Number* response) {
  PICKET_CO_TRY(CheckAuthenticated(actor));
  PICKET_CO_ASSIGN(expiry_ms, co_await RenewDelegationToken(&actor.fs, request.token().identifier()));
  response->set_value(static_cast<uint64_t>(expiry_ms));
  co_return Status();
}

Task<Status> CancelTokenCall(GatewayActor& actor, const hadoop::TokenMessage& request, hadoop::Empty*) {
  PICKET_CO_TRY(CheckAuthenticated(actor));
  co_return co_await CancelDelegationToken(&actor.fs, request.token().identifier());
}

Task<Status> DataKeyCall(GatewayActor& actor, const hadoop::Empty&, hadoop::DataKeyResponse* response) {
  PICKET_CO_TRY(CheckAuthenticated(actor));
  const VerifiedClient& client = *actor.verified;
  // Go's client never replaces an expired key. Given an empty one, it uses block tokens instead.
  const Credential issued = client.clear_requests ? Credential() : client.Issue(TokenPurpose::kDataKey, {});
  hadoop::DataKeyResponse::Key* key = response->mutable_key();
  key->set_id(client.key_id);
  key->set_pool("picket");
  key->set_nonce(issued.identifier);
  key->set_key(issued.password);
  key->set_expiry_ms(client.issued_expiry_ms());
  co_return Status();
}

}  // namespace

void AddTokenCalls(Calls* calls) {
  calls->insert({
      {"getDelegationToken", CallOf(GetTokenCall, kMutates)},
      {"renewDelegationToken", CallOf(RenewTokenCall, kMutates)},
      {"cancelDelegationToken", CallOf(CancelTokenCall, kMutates)},
      {"getDataEncryptionKey", CallOf(DataKeyCall)},
  });
}

}  // namespace picket::gateway
