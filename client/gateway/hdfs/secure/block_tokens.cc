#include "client/gateway/hdfs/secure/block_tokens.h"

#include "client/gateway/hdfs/secure/simple_clients.h"
#include "common/base/coding.h"

namespace picket::gateway {
namespace {

Task<Result<BlockAccess>> AccessAsNamed(Context& context, Pool pool, std::string address, uint64_t revision) {
  PICKET_CO_ASSIGN(caller, co_await HadoopUser(context, pool.user));
  caller.client_address = std::move(address);
  co_return BlockAccess{std::move(pool), std::move(caller), revision};
}

}  // namespace

hadoop::Token IssueBlockToken(const GatewayActor& actor, const std::string& pool, AccessMode mode, uint64_t revision) {
  Credential credential;
  if (actor.verified) {
    hadoop::Claims granted;
    granted.set_object(pool);
    granted.set_mode(static_cast<uint32_t>(mode));
    granted.set_revision(revision);
    credential = actor.verified->Issue(TokenPurpose::kBlock, std::move(granted));
  } else {
    PutFixed(&credential.identifier, revision);
  }
  hadoop::Token token;
  token.set_identifier(std::move(credential.identifier));
  token.set_password(std::move(credential.password));
  token.set_kind(actor.verified ? "HDFS_BLOCK_TOKEN" : "");
  token.mutable_service();
  return token;
}

Task<Result<BlockAccess>> AuthorizeBlock(Context& context, const ByteStream& stream, const hadoop::BaseHeader& header,
                                         AccessMode mode) {
  PICKET_CO_ASSIGN(pool, Pool::Of(header.block()));
  const std::string& identifier = header.token().identifier();
  if (!stream.encrypted()) {
    const uint64_t revision =
        identifier.size() == sizeof(uint64_t) ? LoadFixed<uint64_t>(identifier.data()) : UINT64_MAX;
    co_return co_await AccessAsNamed(context, std::move(pool), stream.peer_host(), revision);
  }
  Authenticator& authenticator = *context.authenticator;
  auto client =
      co_await authenticator.Verify({TokenPurpose::kBlock, identifier, header.token().password()}, stream.peer_host());
  const Status opens = client ? client->CheckOpens(header.block().pool(), mode) : Fail(client.error());
  if (opens) co_return BlockAccess{std::move(pool), std::move(client->caller), client->claims.revision()};
  authenticator.ReportFailure("data", stream.peer_host(), client ? client->caller.user : pool.user, opens.error(),
                              "block_token");
  co_return Fail(opens.error());
}

Task<Result<BlockAccess>> AuthorizeBlock(const GatewayActor& actor, const hadoop::Block& block) {
  PICKET_CO_ASSIGN(pool, Pool::Of(block));
  if (!actor.verified) co_return co_await AccessAsNamed(actor.context, pool, actor.client_address(), UINT64_MAX);
  const CallContext& caller = actor.verified->caller;
  const bool limited = caller.authentication == proto::Caller::BLOCK_TOKEN;
  const Status opens = limited ? actor.verified->CheckOpens(block.pool(), AccessMode::kRead) : Status();
  if (opens) co_return BlockAccess{std::move(pool), caller};
  actor.context.authenticator->ReportFailure("rpc", caller.client_address, caller.user, opens.error(), "block_token");
  co_return Fail(opens.error());
}

}  // namespace picket::gateway
