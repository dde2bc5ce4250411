#include "client/gateway/webhdfs/front_end.h"

#include <fmt/format.h>

#include "client/gateway/base/client_locks.h"
#include "client/gateway/webhdfs/json.h"
#include "client/gateway/webhdfs/web_call.h"
#include "client/gateway/webhdfs/web_credential.h"
#include "common/base/base64.h"

namespace picket::gateway {
namespace {

Error NoWebCredential(const Context& context, const Exchange& http) {
  const std::string how = "add delegation= with a token from picket token create, or present your identity.pem";
  return Error(Code::kPermissionDenied,
               "the client is not authenticated: the token is missing or empty, and " + http.peer()->problem)
      .WithNextStep(context.options.kerberos != nullptr ? "run kinit and use SPNEGO, " + how : how);
}

// Sets the credential's user to the principal, once that is known.
Task<Result<VerifiedClient>> VerifySpnego(Context& context, Exchange& http, const Url& url, WebCredential* credential) {
  if (context.options.kerberos == nullptr) {
    co_return Fail(Error(Code::kPermissionDenied, "this gateway has no keytab, so it does not accept Kerberos")
                       .WithNextStep("use a token or a certificate"));
  }
  const auto gss = context.options.kerberos->NewContext(GssAcceptor::Service::kHttp, http.client_ip());
  PICKET_CO_ASSIGN(client, co_await gss->Accept(credential->secret));
  credential->user = client.principal;
  if (!client.reply.empty()) http.AddHeader("WWW-Authenticate", "Negotiate " + ToBase64(client.reply));
  PICKET_CO_ASSIGN(user, context.authenticator->UserOf(client.principal));
  co_return co_await context.authenticator->Admit(user, url.Text("doas"), credential->method, http.client_ip());
}

Task<Result<VerifiedClient>> VerifyWebCredential(Context& context, Exchange& http, const Url& url,
                                                 WebCredential* credential) {
  Authenticator& authenticator = *context.authenticator;
  const std::string& address = http.client_ip();
  switch (credential->method) {
    case proto::Caller::TOKEN:
      co_return co_await authenticator.Verify({TokenPurpose::kDelegation, credential->identifier, credential->secret},
                                              address);
    case proto::Caller::TICKET:
      co_return co_await authenticator.VerifyTicket(credential->secret, WebPathOf(url), TicketModeOf(url).value(),
                                                    address);
    case proto::Caller::KERBEROS:
      co_return co_await VerifySpnego(context, http, url, credential);
    case proto::Caller::CERTIFICATE:
      PICKET_CO_TRY(context.admission.CheckCertificate(*http.peer(), Role::kUser));
      // This needs no check at the master.
      if (url.Text("doas", credential->user) == credential->user) {
        const auto named = co_await NamedWebCaller(context, http, url);
        co_return named ? Result<VerifiedClient>(VerifiedClient{*named}) : Fail(named.error());
      }
      co_return co_await authenticator.Admit(credential->user, url.Text("doas"), credential->method, address);
    default:
      co_return Fail(NoWebCredential(context, http));
  }
}

// Lets a cancellation end a transfer that is in progress. A master that does not answer ends none.
struct TokenRecheck {
  Context* context;
  Exchange* http;
  Url url;
  WebCredential credential;
  Mono checked;

  Task<Status> operator()() {
    if (context->env.Now() - checked < Authenticator::kRecheckAfter) co_return Status();
    const auto caller = co_await VerifyWebCredential(*context, *http, url, &credential);
    if (!caller && !IsRetryable(caller.error().code)) co_return Fail(caller.error());
    checked = context->env.Now();
    co_return Status();
  }
};

// Reports a refusal. The challenge is not one, because most SPNEGO clients wait for it.
Task<Result<CallContext>> SecureWebCaller(Context& context, Exchange& http, const Url& url) {
  auto credential = WebCredential::Of(http.request(), url, *http.peer());
  if (!credential) {
    context.authenticator->ReportFailure("webhdfs", http.client_ip(), url.Text("doas"), credential.error(),
                                         url.Has("delegation") ? "token" : "");
    co_return Fail(credential.error());
  }
  auto caller = co_await VerifyWebCredential(context, http, url, &*credential);
  if (caller && (credential->method == proto::Caller::TOKEN || credential->method == proto::Caller::TICKET)) {
    http.CheckEachPiece(TokenRecheck{&context, &http, url, *credential, context.env.Now()});
  }
  if (caller) co_return std::move(caller->caller);
  if (credential->method == proto::Caller::SIMPLE && context.options.kerberos != nullptr) {
    http.AddHeader("WWW-Authenticate", "Negotiate");
    RespondWithJson(http, 401, ExceptionJson(ToJava(caller.error())));
  } else {
    context.authenticator->ReportFailure("webhdfs", http.client_ip(), credential->user, caller.error(),
                                         Lowered(proto::Caller::Authentication_Name(credential->method)));
  }
  co_return Fail(caller.error());
}

void RespondWithRefusal(Exchange& http, const Error& error) {
  if (error.detail != ErrorDetail::kInvalidToken) return RespondWithError(http, error);
  // Only in this form does Hadoop's client recognise a bad token, and fetch a new one.
  const JavaException cause = ToJava(error);
  const std::string message =
      fmt::format("Failed to obtain user group information: {}: {}", cause.class_name, cause.message);
  RespondWithJson(http, 403, ExceptionJson({"java.lang.SecurityException", message}));
}

ClientLocks TakeLocks(Url* url) {
  ClientLocks locks;
  for (const std::string& text : url->Take("sequencer")) locks.Add(text);
  for (const char* const name : {"user.name", "doas"}) {
    for (std::string& user : url->Take(name)) {
      locks.TakeFromName(&user);
      url->Add(name, std::move(user));
    }
  }
  return locks;
}

}  // namespace

Task<Result<CallContext>> NamedWebCaller(Context& context, const Exchange& http, const Url& url) {
  const bool secure = context.options.secure();
  std::string user = secure ? http.peer()->name : url.Text("doas", url.Text("user.name", "nobody"));
  auto caller = co_await context.users.Get(std::move(user));
  if (!caller) co_return caller;
  caller->client_address = http.client_ip();
  caller->authentication = secure ? proto::Caller::CERTIFICATE : proto::Caller::SIMPLE;
  co_return caller;
}

Task<bool> ServeWebHdfs(RoutedRequest request) {
  const auto& [context, site, http, target, limits] = request;
  Url url = target;
  ClientLocks locks = TakeLocks(&url);
  if (url.path() != kWebHdfsPrefix && url.path()[kWebHdfsPrefix.size()] != '/') co_return false;
  auto identify = context.options.secure() ? SecureWebCaller(context, http, url) : NamedWebCaller(context, http, url);
  auto caller = co_await std::move(identify);
  if (caller) {
    limits.Lift(http);
    co_await RunWebCall(context, http, std::move(url), std::move(*caller), std::move(locks));
  } else if (!http.begun()) {
    context.counters.Count("webhdfs", "refused", false);
    if (!context.options.secure()) {
      context.refusals.Add("webhdfs", {.operation = "request", .host = http.client_ip()}, caller.error());
    }
    RespondWithRefusal(http, caller.error());
  }
  co_return true;
}

void RenderWebHdfsError(Exchange& http, const Error& error, std::optional<unsigned> status) {
  if (!status) return RespondWithError(http, error);
  RespondWithJson(http, *status, ExceptionJson({"java.lang.IllegalArgumentException", error.message}));
}

}  // namespace picket::gateway
