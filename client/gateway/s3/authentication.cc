#include "client/gateway/s3/authentication.h"

#include "client/core/delegation.h"
#include "client/gateway/auth/authenticator.h"
#include "client/gateway/http/cross_site.h"
#include "client/gateway/http/url.h"
#include "client/gateway/s3/public_access.h"
#include "client/gateway/s3/wire/text.h"
#include "common/identity/fenced_credential.h"
#include "common/identity/sequencer_text.h"
#include "common/security/access_key.h"

namespace picket::gateway::s3 {
namespace {

// Lets the removal of a key end a transfer that is in progress. A master that does not answer ends none.
struct KeyRecheck {
  Context* context;
  std::string key_id;
  std::string secret;
  std::string address;
  Mono checked;

  Task<Status> operator()() {
    if (context->env.Now() - checked < Authenticator::kRecheckAfter) co_return Status();
    const auto key = co_await context->authenticator->FindAccessKey(key_id, address);
    if (!key && !IsRetryable(key.error().code)) co_return Fail(key.error());
    if (key && key->secret != secret)
      co_return Fail(InvalidAccessKey("the access key was imported again with another secret"));
    checked = context->env.Now();
    co_return Status();
  }
};

// Sets `user` once the key is known.
Task<S3Result<SignedClient>> VerifyAccessKey(Context& context, Exchange& http, const Request& request,
                                             S3Result<Signature> parsed, std::string* user) {
  PICKET_CO_ASSIGN(signature, std::move(parsed));
  PICKET_CO_ASSIGN(key, co_await context.authenticator->FindAccessKey(signature.key_id, http.client_ip()));
  *user = key.caller.user;
  PICKET_CO_ASSIGN(chain, signature.Verify(request, key.secret));
  http.CheckEachPiece(KeyRecheck{&context, signature.key_id, key.secret, http.client_ip(), context.env.Now()});
  const bool fenced = key.caller.token_number >= kFirstFencedNumber;
  co_return SignedClient{std::move(key.caller), std::move(chain), fenced ? signature.key_id : ""};
}

}  // namespace

S3Status CheckConnection(Context& context, const Exchange& http, const Request& request) {
  if (!context.options.secure()) {
    Status own = CheckOwnHost(request, context.options);
    if (!own) own.error().next_step = std::string(kAddressingRemedy) + "; otherwise " + own.error().next_step;
    return own;
  }
  if (http.peer()->role != Role::kPlaintext || http.proxied()) return {};
  const S3Error error(kAccessDenied, "this gateway requires TLS; use https or, for a proxy, add " + http.client_ip() +
                                         " to s3_proxies");
  context.authenticator->ReportFailure("s3", http.client_ip(), "", error.cause, "access_key");
  return std::unexpected(error);
}

Task<S3Result<SignedClient>> Authenticate(Context& context, Exchange& http, const Request& request,
                                          const Fields* form) {
  if (form == nullptr && !IsSigned(request))
    co_return SignedClient{AnonymousCaller(context, request.name.bucket, http.client_ip())};
  auto parsed = form != nullptr ? Signature::OfForm(*form)
                                : Signature::Parse(request, http.request(), SecondsOf(context.env.WallNanos()));
  if (context.options.secure()) {
    std::string user;
    auto client = co_await VerifyAccessKey(context, http, request, std::move(parsed), &user);
    if (!client) context.authenticator->ReportFailure("s3", http.client_ip(), user, client.error().cause, "access_key");
    co_return client;
  }
  PICKET_CO_ASSIGN(signature, std::move(parsed));
  ClientLocks locks;
  locks.TakeFromName(&signature.key_id);
  auto caller = co_await context.users.Get(signature.key_id);
  if (!caller) co_return Refuse(kInvalidAccessKeyId, "without security, the access key's ID must be a user's name");
  caller->client_address = http.client_ip();
  caller->from_hadoop = false;
  co_return SignedClient{.caller = std::move(*caller), .locks = std::move(locks)};
}

Task<S3Status> AddSequencers(Context& context, const Request& request, SignedClient* client) {
  std::string_view token = request.Header("x-amz-security-token");
  for (int count = 1; !(token = Trim(token)).empty(); ++count) {
    const std::string sequencer(TakeUntil(' ', &token));
    if (count > kMaxSequencers || !ParseSequencer(sequencer))
      co_return Refuse(
          kInvalidToken,
          "the session token is not the sequencer of a lock; unset AWS_SESSION_TOKEN, or set it to $PICKET_SEQUENCER");
    client->locks.Add(sequencer);
  }
  if (!client->locks.sequencers().empty()) PICKET_CO_TRY(co_await client->locks.Apply(context.client, &client->caller));
  co_return S3Status();
}

Task<S3Error> ExplainByFencedKey(Context& context, std::string key_id, S3Error error) {
  const Code code = error.cause.code;
  const bool lost_file = IsFenced(code) || code == Code::kNotLeaseHolder || code == Code::kNotFound;
  if (!lost_file || code == Code::kStaleLock) co_return error;
  FileSystem fs = context.client.As({});
  const auto key =
      co_await CheckAccessKey(&fs, std::move(key_id), context.env.Now() + context.options.operation_timeout);
  if (key || key.error().detail != ErrorDetail::kInvalidToken) co_return error;
  co_return S3Error(Error(Code::kStaleLock, key.error().message));
}

}  // namespace picket::gateway::s3
