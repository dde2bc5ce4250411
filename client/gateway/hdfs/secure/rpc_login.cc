#include "client/gateway/hdfs/secure/rpc_login.h"

#include <fmt/format.h>

#include "client/gateway/auth/gssapi_mechanism.h"
#include "client/gateway/auth/token_mechanism.h"
#include "client/gateway/hdfs/secure/simple_clients.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

// Java says nothing when it finds no token or no common protection level.
Error ClientGaveUp(const Options& options) {
  return Error(Code::kPermissionDenied, "the client did not finish the SASL negotiation")
      .WithNextStep(fmt::format("check that it has a token for this address or nameservice{}, and that its "
                                "hadoop.rpc.protection is at least {}",
                                options.kerberos != nullptr ? " or a Kerberos ticket" : "",
                                ProtectionName(options.hadoop_protection)));
}

Status CheckClearRequests(const SaslOutcome& outcome, const Options& options) {
  if (!outcome.clear_requests || options.hadoop_clear_requests ||
      options.hadoop_protection == Protection::kAuthentication || PICKET_MUTANT(gateway_clear_requests)) {
    return {};
  }
  return Fail(
      Error(Code::kPermissionDenied,
            "the client asks for no mutual authentication, as Go clients do, which never protect their requests")
          .WithNextStep("use WebHDFS, or set hadoop_clear_requests at the gateway if the network is trusted"));
}

}  // namespace

Task<Status> RpcLogin::Receive(PendingPeer& peer, SaslState expected, hadoop::Sasl* message) {
  const auto bytes = co_await transport_.Read(peer.bytes_left());
  if (!bytes)
    co_return Fail(bytes.error().code == Code::kConnectionLost ? ClientGaveUp(context_.options) : bytes.error());
  peer.Spend(bytes->size());
  RpcFrame frame;
  PICKET_CO_TRY(ParseRpcFrame(bytes->view(), &frame));
  if (frame.header.call_id() == kSaslCallId && ParseMessage("", frame.body, message) && message->state() == expected) {
    co_return Status();
  }
  co_return Fail(Error(Code::kPermissionDenied, "the client does not follow the steps of the SASL negotiation")
                     .WithNextStep("use a client that supports Hadoop's tokens or Kerberos"));
}

hadoop::Sasl RpcLogin::Offer(std::string challenge) const {
  hadoop::Sasl offer;
  const auto add = [&offer](const char* method, const char* mechanism, std::string protocol, std::string server) {
    hadoop::Sasl::Auth* auth = offer.add_auths();
    auth->set_method(method);
    auth->set_mechanism(mechanism);
    auth->set_protocol(std::move(protocol));
    auth->set_server_id(std::move(server));
    return auth;
  };
  add("TOKEN", "DIGEST-MD5", "", std::string(kRpcDigest.realm))->set_challenge(std::move(challenge));
  if (const GssAcceptor* kerberos = context_.options.kerberos) {
    add("KERBEROS", "GSSAPI", kerberos->principal().name, kerberos->principal().host);
  }
  if (CheckHadoopClient(context_.options, address_)) add("SIMPLE", "", "", "");
  return offer;
}

Task<Result<SaslStep>> RpcLogin::Exchange(PendingPeer& peer, SaslMechanism& mechanism, std::string response) {
  for (hadoop::Sasl message;; message.Clear()) {
    auto step = co_await peer.Step(mechanism, response);
    if (!step || step->outcome) co_return step;
    message.set_token(step->token);
    co_await transport_.Send(SaslResponseFrame(kSaslChallenge, message));
    PICKET_CO_TRY(co_await Receive(peer, kSaslResponse, &message));
    response = message.token();
  }
}

Task<Status> RpcLogin::Succeed(std::unique_ptr<SaslMechanism> mechanism, SaslStep last) {
  PICKET_CO_TRY(CheckClearRequests(*last.outcome, context_.options));
  outcome_ = std::move(last.outcome);
  hadoop::Sasl success;
  if (!last.token.empty()) success.set_token(std::move(last.token));
  co_await transport_.Send(SaslResponseFrame(kSaslSuccess, std::move(success)));
  if (outcome_->level > Protection::kAuthentication) transport_.Protect(std::move(mechanism), outcome_->clear_requests);
  co_return Status();
}

Task<Status> RpcLogin::Negotiate(PendingPeer& peer) {
  const Options& options = context_.options;
  method_ = "";
  hadoop::Sasl message;
  PICKET_CO_TRY(co_await Receive(peer, kSaslNegotiate, &message));
  auto digest = std::make_unique<TokenMechanism>(context_, kRpcDigest, options.hadoop_protection, address_);
  co_await transport_.Send(SaslResponseFrame(kSaslNegotiate, Offer(digest->Challenge())));
  PICKET_CO_TRY(co_await Receive(peer, kSaslInitiate, &message));
  const std::string chosen = message.auths_size() == 1 ? message.auths(0).method() : "";
  if (chosen == "TOKEN") {
    method_ = "token";
    auto last = co_await Exchange(peer, *digest, message.token());
    claimed_user_ = digest->ClaimedUser();
    if (!last) co_return Fail(std::move(last).error());
    token_ = digest->credential();
    co_return co_await Succeed(std::move(digest), std::move(*last));
  }
  if (chosen == "KERBEROS" && options.kerberos != nullptr) {
    method_ = "kerberos";
    auto gssapi = NewGssapiMechanism(*options.kerberos, address_, options.hadoop_protection);
    PICKET_CO_ASSIGN(last, co_await Exchange(peer, *gssapi, message.token()));
    // Check maps the name. Java would repeat a refused handshake for many seconds, and Go would not show the reason.
    claimed_user_ = last.outcome->name;
    co_return co_await Succeed(std::move(gssapi), std::move(last));
  }
  if (chosen == "SIMPLE") {
    method_ = "simple";
    co_return CheckHadoopClient(context_.options, address_);
  }
  co_return Fail(Error(Code::kPermissionDenied, "the client chose an authentication method that was not offered")
                     .WithNextStep("use a token from picket token create; Kerberos needs a keytab at the gateway"));
}

Task<Result<VerifiedClient>> RpcLogin::VerifyToken(std::string named_user) {
  auto client = co_await context_.authenticator->Verify(*token_, address_);
  if (!client || named_user.empty() || named_user == client->caller.user) co_return client;
  co_return Fail(Error(Code::kPermissionDenied, fmt::format("a token of user '{}' cannot act for '{}'",
                                                            client->caller.user, Printable(Abbreviated(named_user))))
                     .WithNextStep("use a token of that user"));
}

Task<Result<VerifiedClient>> RpcLogin::VerifyPrincipal(std::string named_user) {
  Authenticator& authenticator = *context_.authenticator;
  const auto user = authenticator.UserOf(outcome_->name);
  if (!user) co_return Fail(user.error());
  // Go names its own principal without the realm.
  const bool itself = named_user.empty() || (outcome_->clear_requests && outcome_->name.starts_with(named_user + "@"));
  PICKET_CO_ASSIGN(do_as, itself ? user : authenticator.UserOf(named_user));
  co_return co_await authenticator.Admit(*user, do_as, proto::Caller::KERBEROS, address_);
}

bool RpcLogin::NeedsCheck() const {
  if (!client_) return authenticated();
  return client_->valid_until <= context_.env.Now() && !PICKET_MUTANT(gateway_rechecks_connection);
}

Task<Status> RpcLogin::Check(std::string named_user) {
  auto verify = token_ ? VerifyToken(std::move(named_user)) : VerifyPrincipal(std::move(named_user));
  PICKET_CO_ASSIGN(client, co_await std::move(verify));
  client.clear_requests = outcome_->clear_requests;
  client_ = std::make_shared<const VerifiedClient>(std::move(client));
  co_return Status();
}

void RpcLogin::ReportFailure(const Error& error) const {
  context_.authenticator->ReportFailure("rpc", address_, claimed_user_, error, method_);
}

}  // namespace picket::gateway
