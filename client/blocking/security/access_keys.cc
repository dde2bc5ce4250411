#include "picket/access_keys.h"

#include <algorithm>
#include <chrono>
#include <ranges>

#include "client/blocking/error_map.h"
#include "client/blocking/security/delegation_calls.h"
#include "client/blocking/text_checks.h"
#include "common/security/access_key.h"

namespace picket::client {
namespace {

AccessKeyScope PublicScope(const proto::AccessScope& scope) {
  return {scope.bucket(), scope.directory(), scope.may_read(), scope.may_list(), scope.may_write(), scope.may_delete()};
}

AccessKeyInfo PublicAccessKey(const proto::DelegationToken& key) {
  const auto to_ns = [](int64_t ms) { return std::chrono::nanoseconds(std::chrono::milliseconds(ms)).count(); };
  return {.id = key.access_key_id(),
          .number = key.number(),
          .owner = key.owner(),
          .comment = key.comment(),
          .created_ns = to_ns(key.issued_ms()),
          .expires_ns = to_ns(key.expires_ms()),
          .locks = {key.lock_paths().begin(), key.lock_paths().end()},
          .scope = key.has_scope() ? std::optional(PublicScope(key.scope())) : std::nullopt};
}

picket::Result<proto::DelegationResponse> IssueKey(const Options& options, const AccessKeyOptions& key,
                                                   proto::DelegationRequest request) {
  request.set_action(key.sequencers.empty() ? proto::DelegationRequest::ISSUE_ACCESS_KEY
                                            : proto::DelegationRequest::ISSUE_FENCED_ACCESS_KEY);
  request.set_user(key.user);
  request.set_comment(key.comment);
  request.set_lifetime_ms(key.lifetime_ms);
  if (key.scope) {
    PICKET_TRY(CheckText("bucket", key.scope->bucket + "/" + key.scope->directory));
    proto::AccessScope& scope = *request.mutable_key_scope();
    scope.set_bucket(key.scope->bucket);
    scope.set_directory(key.scope->directory);
    scope.set_may_read(key.scope->may_read);
    scope.set_may_list(key.scope->may_list);
    scope.set_may_write(key.scope->may_write);
    scope.set_may_delete(key.scope->may_delete);
  }
  if (key.scope || !request.access_key_id().empty()) {
    request.set_action(proto::DelegationRequest::ISSUE_CUSTOM_ACCESS_KEY);
    request.set_fenced(!key.sequencers.empty());
  }
  return SendDelegation(options, request, key.sequencers);
}

// A secret that was given by mistake must not reach the master's audit log.
picket::Status CheckIsKeyId(const Options& options, std::string_view id) {
  if (ParseAccessKeyId(id)) return {};
  for (const char* const user : {"", "*"}) {
    if (!CheckAccessKeyId(id)) break;
    const auto keys = ListDelegations(options, proto::DelegationRequest::LIST_ACCESS_KEYS, user);
    if (!keys && IsRetryable(keys.error().code)) return Fail(keys.error());
    if (keys && std::ranges::count(*keys, id, &proto::DelegationToken::access_key_id) > 0) return {};
  }
  return Fail(picket::Error(Code::kInvalidArgument,
                            "the access key ID is malformed, or is not that of an imported key that you may remove")
                  .WithNextStep("see 'picket s3 key ls'"));
}

}  // namespace

Result<IssuedAccessKey> CreateAccessKey(const Options& options, const AccessKeyOptions& key) {
  PICKET_ASSIGN(response, Published(IssueKey(options, key, {})));
  return IssuedAccessKey{PublicAccessKey(response.token()), response.password()};
}

Result<AccessKeyInfo> ImportAccessKey(const Options& options, std::string_view id, std::string_view secret,
                                      const AccessKeyOptions& key) {
  if (const auto valid = CheckAccessKeyId(id); !valid) {
    return PublicFailure(Code::kInvalidArgument, valid.error().message);
  }
  proto::DelegationRequest request;
  request.set_access_key_id(std::string(id));
  request.set_secret(std::string(secret));
  PICKET_ASSIGN(response, Published(IssueKey(options, key, std::move(request))));
  return PublicAccessKey(response.token());
}

Result<std::vector<AccessKeyInfo>> ListAccessKeys(const Options& options, std::string_view user) {
  PICKET_ASSIGN(rows, Published(ListDelegations(options, proto::DelegationRequest::LIST_ACCESS_KEYS, user)));
  return std::ranges::to<std::vector>(std::views::transform(rows, PublicAccessKey));
}

Result<AccessKeyInfo> RemoveAccessKey(const Options& options, std::string_view id) {
  PICKET_TRY(Published(CheckIsKeyId(options, id)));
  proto::DelegationRequest request;
  request.set_action(proto::DelegationRequest::CANCEL_ACCESS_KEY);
  request.set_access_key_id(std::string(id));
  PICKET_ASSIGN(response, Published(SendDelegation(options, request)));
  return PublicAccessKey(response.token());
}

}  // namespace picket::client
