#include "master/operations/security/delegation_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/identity/fenced_credential.h"
#include "common/identity/sequencer_text.h"
#include "common/obs/units.h"
#include "common/rpc/release_rule.h"
#include "common/security/hadoop_token.h"
#include "master/operations/security/impersonation.h"

namespace picket {
namespace {

constexpr Nanos kDefaultTokenLifetime = 24h * 7;
constexpr Nanos kTokenPurgePeriod = 1min;
constexpr Nanos kTokenPurgePause = 100ms;  // between two pages

Error TokensNeedTls() {
  return Error(Code::kUnsupported, "this cluster does not use TLS, so its clients need no tokens or access keys")
      .WithNextStep("see 'picket admin security enable'");
}

// I280
Status CheckMayManageTokens(const proto::Caller& caller) {
  const auto method = caller.authentication();
  if (method == proto::Caller::CERTIFICATE || method == proto::Caller::KERBEROS) return {};
  if (PICKET_MUTANT(delegation_authentication)) return {};
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("user '{}' is authenticated by {}, which cannot get or manage delegation tokens",
                                Printable(caller.user()), proto::Caller::Authentication_Name(method)))
                  .WithNextStep("use Kerberos or the user's certificate"));
}

}  // namespace

DelegationService::DelegationService(Env& env, MetaStore& store, DutyHandle duty, Changes changes,
                                     const ClusterSecret& secret, const Principals& principals, const LockFence& locks,
                                     Options options)
    : env_(env),
      store_(store),
      changes_(changes),
      secret_(secret),
      principals_(principals),
      options_(std::move(options)),
      table_(env, store, duty, principals, &locks),
      access_keys_(env, store, duty, secret, principals, locks, options_.max_per_user) {}

void DelegationService::Register(RpcServer* server) {
  server->HandleWhole<proto::DELEGATION>([this](RpcRequest request) { return Serve(std::move(request)); });
  server->HandleWhole<proto::CHECK_CREDENTIAL>([this](RpcRequest request) { return ServeCheck(std::move(request)); });
}

Task<Result<RpcReply>> DelegationService::Serve(RpcRequest raw) {
  if (raw.identity == nullptr) co_return Fail(TokensNeedTls());
  const auto& request = raw.As<Request>();
  PICKET_CO_TRY(CheckMayManageTokens(request.caller()));
  const bool issues_key = request.action() == Request::ISSUE_ACCESS_KEY ||
                          request.action() == Request::ISSUE_FENCED_ACCESS_KEY ||
                          request.action() == Request::ISSUE_CUSTOM_ACCESS_KEY;
  // A key that a host obtained for a proxy user or through a superuser would outlast the grant.
  if (issues_key && raw.identity->role != Role::kUser && !PICKET_MUTANT(access_key_issuer)) {
    co_return Fail(Error(Code::kPermissionDenied, "a host cannot create access keys")
                       .WithNextStep("log in as a user with 'picket login'"));
  }
  Result<Response> response;
  if (request.action() == Request::LIST || request.action() == Request::LIST_ACCESS_KEYS) {
    response = List(request, request.action() == Request::LIST ? &table_ : &access_keys_.table());
    PICKET_CO_TRY(co_await store_.ReadBarrier());
  } else {
    response = co_await changes_.Run<Request, Response>(request, proto::DELEGATION,
                                                        std::bind_front(&DelegationService::Change, this));
  }
  if (!response) co_return Fail(response.error());
  if (request.action() == Request::ISSUE || request.action() == Request::ISSUE_FENCED) {
    PICKET_CO_TRY(AddPassword(request.caller(), &*response));
  }
  // A repeated request gets the remembered response, and so makes up for a crash before this. A restore ends the locks
  // of fenced keys.
  const proto::DelegationToken& key = response->token();
  if (request.action() == Request::CANCEL_ACCESS_KEY && key.lock_paths().empty()) {
    PICKET_CO_TRY(co_await options_.note_removed_key(key.number(), key.issued_ms()));
  }
  if (issues_key) PICKET_CO_TRY(AddSecretAccessKey(request, &*response));
  co_return RpcReply(response->SerializeAsString(), Payload());
}

// I283. The response may be a remembered one, and a host can name another host's mutation ID.
Status DelegationService::AddPassword(const proto::Caller& caller, Response* response) {
  const proto::DelegationToken& token = response->token();
  const std::string proxy = token.lock_paths().empty() ? token.real_user() : "";
  const bool own = token.owner() == caller.user() && proxy == caller.real_user();
  if (!own && !PICKET_MUTANT(delegation_password_owner)) {
    return Fail(Code::kConflict, "this mutation ID was used for another request");
  }
  const std::string identifier = EncodeTokenIdentifier(token);
  PICKET_TRY(table_.FindByIdentifier(identifier));
  PICKET_ASSIGN(salt, table_.EnsureSalt(token.owner()));
  response->set_password(TokenPassword(DeriveUserKey(secret_, salt), TokenPurpose::kDelegation, identifier));
  return {};
}

// The response may be a remembered one, for which the caller no longer has the right.
Status DelegationService::AddSecretAccessKey(const Request& request, Response* response) {
  PICKET_ASSIGN(user, NamedUser(request));
  if (response->token().owner() != user) return Fail(Code::kConflict, "this mutation ID was used for another request");
  PICKET_ASSIGN(secret, access_keys_.SecretOf(response->token().access_key_id()));
  response->set_password(secret);
  return {};
}

Result<std::string> DelegationService::NamedUser(const Request& request) const {
  const proto::Caller& caller = request.caller();
  const std::string& user = request.user().empty() ? caller.user() : request.user();
  if ((request.all_users() || user != caller.user()) && !caller.superuser() && !PICKET_MUTANT(delegation_own_user)) {
    return Fail(Error(Code::kPermissionDenied, "only a superuser may manage the tokens and access keys of other users")
                    .WithNextStep("see who you are with 'picket whoami'"));
  }
  if (principals_.Find(Role::kUser, user) != nullptr) return user;
  return Fail(Error(Code::kNotFound, fmt::format("there is no user '{}'", Printable(Abbreviated(user))))
                  .WithNextStep("see 'picket user ls'"));
}

// The mutation has verified the caller's locks in this turn.
Result<std::vector<std::string>> DelegationService::FenceOf(const Request& request) const {
  std::vector<std::string> fence;
  if (request.action() != Request::ISSUE_FENCED && request.action() != Request::ISSUE_FENCED_ACCESS_KEY &&
      !request.fenced()) {
    return fence;
  }
  if (!request.caller().real_user().empty()) {
    return Fail(Error(Code::kPermissionDenied, "a proxy user cannot create fenced credentials")
                    .WithNextStep("log in as their owner with 'picket login'"));
  }
  for (const std::string& text : request.caller().sequencers()) {
    const auto lock = ParseSequencer(text);
    if (lock && lock->cluster() == secret_.cluster && std::ranges::count(fence, text) == 0) fence.push_back(text);
  }
  if (!fence.empty()) return fence;
  return Fail(
      Error(Code::kInvalidArgument, "a fenced credential needs a lock of this cluster, and the request has none")
          .WithNextStep("create it inside 'picket lock LOCK -- COMMAND'"));
}

Result<proto::DelegationToken> DelegationService::NamedToken(const Request& request) {
  if (request.number() == 0) return table_.FindByIdentifier(request.identifier());
  auto token = table_.FindByNumber(request.number());
  if (token || token.error().detail != ErrorDetail::kInvalidToken) return token;
  return Fail(Error(Code::kNotFound, token.error().message).WithNextStep("see 'picket token ls'"));
}

Result<proto::DelegationResponse> DelegationService::List(const Request& request, DelegationTable* table) {
  PICKET_ASSIGN(user, NamedUser(request));
  PICKET_ASSIGN(page, table->ReadPage(request.all_users() ? "" : user, request.cursor()));
  Response response;
  response.set_revision(store_.revision());
  response.mutable_tokens()->Assign(page.in_force.begin(), page.in_force.end());
  response.set_cursor(page.cursor);
  return response;
}

Result<proto::DelegationResponse> DelegationService::Change(const Request& request, Batch* batch) {
  Result<proto::DelegationToken> token;
  switch (request.action()) {
    case Request::ISSUE:
    case Request::ISSUE_FENCED:
      token = Issue(request, batch);
      break;
    case Request::RENEW:
      token = Renew(request, batch);
      break;
    case Request::CANCEL:
      token = Cancel(request, batch);
      break;
    case Request::CANCEL_ALL: {
      PICKET_ASSIGN(user, NamedUser(request));
      DelegationTable::RemoveSalt(batch, DelegationTable::Kind::kTokens, user);
      return Response();
    }
    case Request::ISSUE_ACCESS_KEY:
    case Request::ISSUE_CUSTOM_ACCESS_KEY:
    case Request::ISSUE_FENCED_ACCESS_KEY: {
      PICKET_ASSIGN(user, NamedUser(request));
      PICKET_ASSIGN(fence, FenceOf(request));
      token = access_keys_.Issue(user, request, fence, batch);
      break;
    }
    case Request::CANCEL_ACCESS_KEY:
      token = access_keys_.Cancel(request, batch);
      break;
    default:
      return Fail(Error(Code::kUnsupported, "this master does not know that action").WithNextStep("upgrade it"));
  }
  if (!token) return Fail(token.error());
  Response response;
  *response.mutable_token() = std::move(*token);
  return response;
}

Result<proto::DelegationToken> DelegationService::Issue(const Request& request, Batch* batch) {
  PICKET_TRY(CheckRenewerName(request.renewer()));
  if (std::cmp_greater(request.lifetime_ms(), options_.max_lifetime / 1ms)) {
    return Fail(
        Error(Code::kInvalidArgument, "a token can last at most " + FormatDuration(options_.max_lifetime))
            .WithNextStep("choose a shorter lifetime, or have an administrator raise the master's token_max_lifetime"));
  }
  Nanos lifetime = std::chrono::milliseconds(request.lifetime_ms());
  if (lifetime == 0s) {
    lifetime = request.no_renewal() ? std::min(kDefaultTokenLifetime, options_.max_lifetime) : options_.max_lifetime;
  }
  const Nanos valid = request.no_renewal() ? lifetime : std::min(lifetime, options_.renew_interval);
  proto::DelegationToken token;
  token.set_owner(request.caller().user());
  token.set_real_user(request.caller().real_user());
  token.set_renewer(request.renewer());
  token.set_issued_ms(table_.NowMs());
  token.set_max_expires_ms(token.issued_ms() + lifetime / 1ms);
  token.set_expires_ms(token.issued_ms() + valid / 1ms);
  PICKET_ASSIGN(fence, FenceOf(request));
  PICKET_TRY(table_.Allocate(batch, &token, options_.max_per_user, fence));
  if (!fence.empty()) token.set_real_user(FencedTokenMark(token.number()));
  table_.Put(batch, token);
  return token;
}

Result<proto::DelegationToken> DelegationService::Renew(const Request& request, Batch* batch) {
  auto token = NamedToken(request);
  if (!token) return token;
  if (token->renewer() != request.caller().user() && !PICKET_MUTANT(delegation_renewer)) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("user '{}' is not the renewer of delegation token {}",
                                                           Printable(request.caller().user()), token->number()))
                    .WithNextStep("get a token that names this user as its renewer"));
  }
  const int64_t renewed_ms = table_.NowMs() + options_.renew_interval / 1ms;
  token->set_expires_ms(std::clamp(renewed_ms, token->expires_ms(), token->max_expires_ms()));
  table_.Put(batch, *token);
  return token;
}

Result<proto::DelegationToken> DelegationService::Cancel(const Request& request, Batch* batch) {
  auto token = NamedToken(request);
  if (!token) return token;
  const proto::Caller& caller = request.caller();
  const bool allowed = caller.superuser() || caller.user() == token->owner() || caller.user() == token->renewer();
  if (!allowed && !PICKET_MUTANT(delegation_canceller)) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("user '{}' may not cancel delegation token {}",
                                                           Printable(caller.user()), token->number()))
                    .WithNextStep("ask its owner, its renewer or a superuser"));
  }
  PICKET_TRY(table_.Remove(batch, std::span(&*token, 1)));
  return token;
}

Task<Result<RpcReply>> DelegationService::ServeCheck(RpcRequest raw) {
  if (raw.identity == nullptr) co_return Fail(TokensNeedTls());
  const auto response = Check(*raw.identity, raw.As<proto::CheckCredentialRequest>());
  // Neither a new key nor a refusal may rest on rows that a fail-over would lose.
  if (!PICKET_MUTANT(delegation_check_durable)) PICKET_CO_TRY(co_await store_.ReadBarrier());
  if (!response) co_return Fail(response.error());
  co_return RpcReply(response->SerializeAsString(), Payload());
}

Result<proto::CheckCredentialResponse> DelegationService::Check(const PeerIdentity& peer,
                                                                const proto::CheckCredentialRequest& request) {
  const proto::Principal* const host = principals_.Find(peer.role, peer.name);
  if (host == nullptr || host->revoked()) {  // since the gate admitted the request
    return Fail(Code::kPermissionDenied, fmt::format("host '{}' has been revoked", Printable(peer.name)));
  }
  if (request.access_key()) return CheckAccessKey(*host, request.identifier(), request.knows_scopes());
  proto::CheckCredentialResponse response;
  proto::Caller client;
  if (request.has_identifier()) {
    PICKET_ASSIGN(token, table_.FindByIdentifier(request.identifier()));
    *response.mutable_token() = token;
    client.set_user(token.owner());
    client.set_real_user(token.real_user());
    client.set_authentication(proto::Caller::TOKEN);
  } else {
    client.set_user(request.user());
    client.set_real_user(request.real_user());
    client.set_client_address(request.client_address());
    client.set_authentication(request.authentication());
    if (const uint32_t fenced = FencedNumberOf(client); fenced != 0) PICKET_TRY(table_.FindByNumber(fenced));
  }
  if (!PICKET_MUTANT(delegation_key_of_host)) PICKET_TRY(EffectiveUser(principals_, *host, client));
  PICKET_ASSIGN(salt, table_.EnsureSalt(client.user()));
  response.set_user_key(DeriveUserKey(secret_, salt));
  response.set_key_id(salt.key_id());
  response.set_now_ms(table_.NowMs());
  return response;
}

Result<proto::CheckCredentialResponse> DelegationService::CheckAccessKey(const proto::Principal& host,
                                                                         std::string_view id, bool knows_scopes) {
  PICKET_ASSIGN(key, access_keys_.Find(id));
  proto::Caller client;
  client.set_user(key.owner());
  if (!PICKET_MUTANT(access_key_of_host)) PICKET_TRY(EffectiveUser(principals_, host, client));
  if (key.has_scope() && !knows_scopes && !PICKET_MUTANT(scope_old_gateway)) {
    return Fail(OutdatedRequest("would ignore the scope of an access key"));
  }
  PICKET_ASSIGN(secret, access_keys_.SecretOf(id));
  proto::CheckCredentialResponse response;
  *response.mutable_token() = key;
  response.set_secret_access_key(secret);
  response.set_now_ms(table_.NowMs());
  return response;
}

void DelegationService::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "delegation token expiry",
              .effect = TaskEffect::kKeepsRecords,
              .duty = MasterDuty::kSecurity,
              .interval = kTokenPurgePeriod,
              .step = std::bind_front(&DelegationService::PurgeAll, this)});
}

StepResult DelegationService::PurgeAll(const TaskContext& task) {
  if (principals_.state().mode() == proto::SecurityState::OFF) co_return NextStep::Idle();
  PICKET_CO_TRY(co_await Purge(task, &table_));
  PICKET_CO_TRY(co_await Purge(task, &access_keys_.table()));
  co_return NextStep::Idle();
}

Task<Status> DelegationService::Purge(const TaskContext& task, DelegationTable* table) {
  for (std::string cursor;; co_await env_.Sleep(kTokenPurgePause)) {
    PICKET_CO_TRY(task.MayGoOn());
    task.NoteProgress();
    PICKET_CO_ASSIGN(page, table->ReadPage("", cursor));
    Batch batch;
    PICKET_CO_TRY(table->Remove(&batch, page.ended));
    if (!batch.empty()) PICKET_CO_TRY(co_await task.duty().Commit(std::move(batch)));
    cursor = page.cursor;
    if (cursor.empty()) co_return Status();
  }
}

}  // namespace picket
