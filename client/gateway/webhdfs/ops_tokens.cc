// The WebHDFS operations on delegation tokens. The master decides who may use them.
#include <fmt/format.h>

#include "client/core/delegation.h"
#include "client/gateway/auth/authenticator.h"
#include "client/gateway/webhdfs/web_call.h"
#include "common/obs/log.h"

namespace picket::gateway {
namespace {

constexpr size_t kMaxTokenLabelBytes = 300;  // a host name and a port fit

Task<Result<HadoopToken>> IssueWebToken(WebCall& call) {
  Result<std::string> renewer = call.actor.user();
  if (call.url.Has("renewer")) renewer = call.actor.context.authenticator->UserOf(call.url.Text("renewer"));
  if (!renewer) co_return Fail(renewer.error());
  PICKET_CO_TRY(CheckText("the renewer", *renewer));
  co_return co_await IssueDelegationToken(&call.actor.fs, *renewer);
}

Task<Status> GetTokenOp(WebCall& call) {
  const Json no_token = {{"Token", nullptr}};  // as HDFS answers without Kerberos
  const Context& context = call.actor.context;
  if (!context.options.secure()) co_return call.Answer(no_token);
  const proto::GatewayInfo& self = context.roster.self();
  std::string kind = call.url.Text("kind", kWebHdfsTokenKind);
  std::string service =
      call.url.Text("service", Endpoint(self.ip(), static_cast<uint16_t>(self.rpc_port())).ToString());
  if (kind.size() > kMaxTokenLabelBytes || service.size() > kMaxTokenLabelBytes) {
    co_return Fail(Code::kInvalidArgument,
                   fmt::format("a token's kind and service are limited to {} bytes each", kMaxTokenLabelBytes));
  }
  auto token = co_await IssueWebToken(call);
  // Jobs ask for a token whether or not they need one. Given none, they go on with their certificate.
  const bool by_certificate = call.actor.fs.call().authentication == proto::Caller::CERTIFICATE;
  if (!token && by_certificate && !IsUnderLock(call.actor.fs.call()) && !IsRetryable(token.error().code)) {
    PICKET_LOG(context.env, kInfo, "user '{}' gets no delegation token: {}", call.actor.user(),
               token.error().ToString());
    co_return call.Answer(no_token);
  }
  if (!token) co_return Fail(token.error());
  token->kind = std::move(kind);
  token->service = std::move(service);
  call.http.AddHeader("Cache-Control", "no-store");
  co_return call.Answer({{"Token", {{"urlString", EncodeTokenUrl(*token)}}}});
}

Result<HadoopToken> TokenParameter(WebCall& call) {
  if (!call.actor.context.options.secure()) {
    return Fail(Code::kUnsupported, "a cluster without security has no delegation tokens");
  }
  const std::string text = call.url.Required("token");
  PICKET_TRY(call.url.problem());
  return ParseTokenUrl(text);
}

Task<Status> RenewTokenOp(WebCall& call) {
  PICKET_CO_ASSIGN(token, TokenParameter(call));
  PICKET_CO_ASSIGN(expires_ms, co_await RenewDelegationToken(&call.actor.fs, token.identifier));
  co_return call.Answer({{"long", expires_ms}});
}

Task<Status> CancelTokenOp(WebCall& call) {
  PICKET_CO_ASSIGN(token, TokenParameter(call));
  co_return co_await call.Run(CancelDelegationToken(&call.actor.fs, token.identifier));
}

}  // namespace

void AddTokenOperations(WebOperations* operations) {
  operations->insert({
      {"getdelegationtoken", {"GET", GetTokenOp, kRefused}},
      {"renewdelegationtoken", {"PUT", RenewTokenOp, kRefused}},
      {"canceldelegationtoken", {"PUT", CancelTokenOp, kRefused}},
  });
}

}  // namespace picket::gateway
