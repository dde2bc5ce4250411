#include "client/gateway/auth/authenticator.h"

#include <fmt/format.h>

#include "client/core/delegation.h"
#include "client/gateway/auth/kerberos/name_rules.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/identity/cluster_secret.h"
#include "common/identity/fenced_credential.h"
#include "common/obs/log.h"
#include "common/security/access_key.h"

namespace picket::gateway {
namespace {

constexpr size_t kMaxClaimsBytes = 2048;

Error BadCredential(TokenPurpose purpose, std::string_view problem) {
  const auto error = [problem](std::string_view kind) { return InvalidToken(fmt::format("the {} {}", kind, problem)); };
  if (purpose == TokenPurpose::kBlock) return error("block token").WithNextStep("open the file again");
  if (purpose == TokenPurpose::kDataKey) return error("data key").WithNextStep("connect again to get a new one");
  if (purpose == TokenPurpose::kRedirect) return error("ticket").WithNextStep("repeat the request that was redirected");
  return error("delegation token");
}

// Whatever kept the master from answering, the client should try another gateway.
Error FailedCheck(Error error) {
  if (IsRetryable(error.code)) error.code = Code::kUnavailable;
  return error;
}

// Has a fixed size, so that a long path does not appear in a URL twice.
std::string TicketObject(std::string_view path) { return HmacSha256("path", path); }

}  // namespace

Error WrongPassword(TokenPurpose purpose) {
  return BadCredential(purpose, "has a wrong password: it is damaged, forged or from another cluster");
}

Credential VerifiedClient::Issue(TokenPurpose purpose, hadoop::Claims granted) const {
  granted.set_expiry_ms(issued_expiry_ms());
  granted.set_key_id(key_id);
  granted.set_user(caller.user);
  if (!caller.real_user.empty()) granted.set_real_user(caller.real_user);
  Credential issued{purpose, granted.SerializeAsString()};
  issued.password = TokenPassword(user_key, purpose, issued.identifier);
  return issued;
}

Status VerifiedClient::CheckOpens(std::string_view object, AccessMode mode) const {
  const auto purpose = caller.authentication == proto::Caller::TICKET ? TokenPurpose::kRedirect : TokenPurpose::kBlock;
  if (claims.object() != object && !PICKET_MUTANT(gateway_token_file)) {
    return Fail(BadCredential(purpose, "is for another file or user"));
  }
  if (claims.mode() == static_cast<uint32_t>(mode) || PICKET_MUTANT(gateway_token_mode)) return {};
  return Fail(BadCredential(purpose, mode == AccessMode::kRead ? "is not for reading" : "is not for writing"));
}

Result<VerifiedClient> ParseCredential(const Credential& credential) {
  VerifiedClient client{.caller = {.from_hadoop = true}};
  CallContext& caller = client.caller;
  if (credential.purpose == TokenPurpose::kDelegation) {
    PICKET_ASSIGN(token, ParseTokenIdentifier(credential.identifier));
    caller.user = token.owner();
    caller.real_user = token.real_user();
    caller.authentication = proto::Caller::TOKEN;
    caller.token_number = token.number();
    return client;
  }
  hadoop::Claims& claims = client.claims;
  if (credential.identifier.size() > kMaxClaimsBytes || !claims.ParseFromString(credential.identifier) ||
      !Users::CheckName(claims.user()) || (claims.has_real_user() && !Users::CheckName(claims.real_user()))) {
    return Fail(BadCredential(credential.purpose, "is missing or malformed"));
  }
  caller.user = claims.user();
  caller.real_user = claims.real_user();
  caller.authentication =
      credential.purpose == TokenPurpose::kRedirect ? proto::Caller::TICKET : proto::Caller::BLOCK_TOKEN;
  return client;
}

void Authenticator::MakeRoom() {
  if (checks_.size() < kMaxCached) return;
  const Mono now = context_.env.Now();
  std::erase_if(checks_, [now](const auto& entry) { return entry.second->valid_until <= now; });
  if (checks_.size() > kMaxCached / 2) checks_.clear();
}

Task<Result<std::shared_ptr<Authenticator::MasterCheck>>> Authenticator::CachedCheck(std::string key, SendCheck send) {
  Env& env = context_.env;
  const auto found = checks_.find(key);
  std::shared_ptr<MasterCheck> check = found == checks_.end() ? nullptr : found->second;
  if (!check || (check->valid_until <= env.Now() && !PICKET_MUTANT(gateway_check_expires))) {
    const Status around = co_await context_.roster.CheckMasterAround();
    if (!around) co_return Fail(FailedCheck(around.error()));
    MakeRoom();
    check = checks_[key] = std::make_shared<MasterCheck>(env);
    FileSystem fs = context_.client.As({});
    const Mono deadline = env.Now() + context_.options.operation_timeout;
    check->answer = co_await send(&fs, deadline);
    check->valid_until = env.Now() + kRecheckAfter;
    if (!*check->answer) checks_.erase(key);
    check->answered.NotifyAll();
  }
  while (!check->answer) co_await check->answered.Wait();
  if (!*check->answer) co_return Fail(FailedCheck(check->answer->error()));
  co_return check;
}

Task<Result<AccessKey>> Authenticator::FindAccessKey(std::string id, std::string address) {
  PICKET_CO_TRY(CheckAccessKeyId(id));  // so it differs from the cache keys of AskMaster
  const auto send = [&id](FileSystem* fs, Mono deadline) { return CheckAccessKey(fs, id, deadline); };
  PICKET_CO_ASSIGN(check, co_await CachedCheck(id, send));
  const proto::CheckCredentialResponse& answer = **check->answer;
  CallContext caller{.user = answer.token().owner(),
                     .client_address = std::move(address),
                     .authentication = proto::Caller::ACCESS_KEY,
                     .token_number = answer.token().number()};
  co_return AccessKey{std::move(caller), answer.secret_access_key()};
}

Task<Result<VerifiedClient>> Authenticator::AskMaster(VerifiedClient client, std::string token) {
  const CallContext& caller = client.caller;
  // With the key ID, a credential under a new key is never compared with the cached old one. Only a proxy user's grant
  // depends on the address. A delegation identifier begins with a zero byte, and names have no '/'.
  const std::string key = !token.empty() ? token
                                         : fmt::format("{}/{}/{}/{}/{}", static_cast<int>(caller.authentication),
                                                       client.claims.key_id(), caller.user, caller.real_user,
                                                       caller.real_user.empty() ? "" : caller.client_address);
  const auto check = co_await CachedCheck(key, [&caller, &token](FileSystem* fs, Mono deadline) {
    return token.empty() ? CheckGatewayClient(fs, caller, deadline) : CheckDelegationToken(fs, token, deadline);
  });
  if (!check) co_return Fail(check.error());
  const auto& answer = *(*check)->answer;
  client.user_key = answer->user_key();
  client.key_id = answer->key_id();
  client.master_time_ms = answer->now_ms();
  client.valid_until = (*check)->valid_until;
  co_return client;
}

Task<Result<VerifiedClient>> Authenticator::Resolve(Credential credential, std::string address) {
  PICKET_CO_ASSIGN(claimed, ParseCredential(credential));
  claimed.caller.client_address = std::move(address);
  if (credential.purpose == TokenPurpose::kDelegation) {
    co_return co_await AskMaster(std::move(claimed), std::move(credential.identifier));
  }
  auto client = co_await AskMaster(std::move(claimed));
  if (!client) co_return client;
  if (client->claims.key_id() != client->key_id) {
    co_return Fail(
        BadCredential(credential.purpose, "was cancelled with all of its user's, or is from another cluster"));
  }
  if (client->claims.expiry_ms() <= client->master_time_ms && !PICKET_MUTANT(gateway_claims_expire)) {
    co_return Fail(BadCredential(credential.purpose, "has expired"));
  }
  co_return client;
}

Task<Result<VerifiedClient>> Authenticator::Verify(Credential credential, std::string address) {
  auto client = co_await Resolve(credential, std::move(address));
  if (client && !IsTokenPassword(client->user_key, credential.purpose, credential.identifier, credential.password) &&
      !PICKET_MUTANT(gateway_token_password)) {
    co_return Fail(WrongPassword(credential.purpose));
  }
  co_return client;
}

Task<Result<std::string>> Authenticator::PasswordOf(Credential credential, std::string address) {
  PICKET_CO_ASSIGN(client, co_await Resolve(credential, std::move(address)));
  co_return TokenPassword(client.user_key, credential.purpose, credential.identifier);
}

Task<Result<VerifiedClient>> Authenticator::Admit(std::string user, std::string do_as,
                                                  proto::Caller::Authentication method, std::string address) {
  PICKET_CO_TRY(Users::CheckName(user));
  CallContext caller{
      .user = std::move(user), .from_hadoop = true, .client_address = std::move(address), .authentication = method};
  if (!do_as.empty() && do_as != caller.user) {
    PICKET_CO_TRY(Users::CheckName(do_as));
    caller.real_user = std::exchange(caller.user, std::move(do_as));
  }
  co_return co_await AskMaster({.caller = std::move(caller)});
}

Result<std::string> Authenticator::UserOf(std::string_view principal) const {
  const auto& rules = context_.options.auth_to_local;
  return rules ? rules->UserOf(principal) : NameRules().UserOf(principal);
}

Task<Result<std::string>> Authenticator::IssueTicket(CallContext caller, std::string path, AccessMode mode) {
  PICKET_CO_ASSIGN(client, co_await AskMaster({.caller = std::move(caller)}));
  hadoop::Claims granted;
  granted.set_object(TicketObject(path));
  granted.set_mode(static_cast<uint32_t>(mode));
  const Credential ticket = client.Issue(TokenPurpose::kRedirect, std::move(granted));
  co_return EncodeTokenUrl({ticket.identifier, ticket.password});
}

Task<Result<VerifiedClient>> Authenticator::VerifyTicket(std::string ticket, std::string path, AccessMode mode,
                                                         std::string address) {
  const HadoopToken token = ParseTokenUrl(ticket).value_or(HadoopToken{});
  auto client = co_await Verify({TokenPurpose::kRedirect, token.identifier, token.password}, std::move(address));
  if (client) PICKET_CO_TRY(client->CheckOpens(TicketObject(path), mode));
  co_return client;
}

void Authenticator::ReportFailure(std::string_view protocol, const std::string& address,
                                  const std::string& claimed_user, const Error& error, std::string_view method) {
  if (IsRetryable(error.code)) {
    context_.refusals.Add(protocol, {.operation = "authentication", .user = claimed_user, .host = address}, error);
    return;
  }
  Env& env = context_.env;
  if (Context& first = context_.first(); &first != &context_) {
    first.env.Post([&first, protocol, address, claimed_user, error, method = std::string(method)] {
      first.authenticator->ReportFailure(protocol, address, claimed_user, error, method);
    });
    return;
  }
  const std::string user = Abbreviated(HideSequencers(claimed_user));
  ++context_.counters.failed_authentications[protocol];
  context_.audit.AuthenticationFailed(
      {.protocol = protocol, .method = method, .user = user, .address = address, .reason = error.message});
  if (env.Now() >= log_window_end_) {
    log_window_end_ = env.Now() + 1min;
    logged_ = 0;
  }
  if (++logged_ > kMaxLoggedPerMinute) return;
  PICKET_LOG(env, kWarning, "authentication of {}{} failed ({}): {}{}", address,
             user.empty() ? "" : " as '" + Printable(user) + "'", protocol, Printable(error.ToString()),
             logged_ == kMaxLoggedPerMinute ? "; further failures of this minute go only to the audit log" : "");
}

}  // namespace picket::gateway
