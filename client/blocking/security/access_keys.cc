#include "picket/access_keys.h"

#include <chrono>

#include "client/blocking/error_map.h"
#include "client/blocking/security/delegation_calls.h"
#include "common/security/access_key.h"

namespace picket::client {
namespace {

AccessKeyInfo PublicAccessKey(const proto::DelegationToken& key) {
  const auto to_ns = [](int64_t ms) { return std::chrono::nanoseconds(std::chrono::milliseconds(ms)).count(); };
  return {.id = key.access_key_id(),
          .number = key.number(),
          .owner = key.owner(),
          .comment = key.comment(),
          .created_ns = to_ns(key.issued_ms()),
          .expires_ns = to_ns(key.expires_ms()),
          .locks = {key.lock_paths().begin(), key.lock_paths().end()}};
}

}  // namespace

Result<IssuedAccessKey> CreateAccessKey(const Options& options, const AccessKeyOptions& key) {
  proto::DelegationRequest request;
  request.set_action(key.sequencers.empty() ? proto::DelegationRequest::ISSUE_ACCESS_KEY
                                            : proto::DelegationRequest::ISSUE_FENCED_ACCESS_KEY);
  request.set_user(key.user);
  request.set_comment(key.comment);
  request.set_lifetime_ms(key.lifetime_ms);
  const auto response = SendDelegation(options, request, key.sequencers);
  if (!response) return PublicFailure(response.error());
  return IssuedAccessKey{PublicAccessKey(response->token()), response->password()};
}

Result<std::vector<AccessKeyInfo>> ListAccessKeys(const Options& options, std::string_view user) {
  const auto rows = ListDelegations(options, proto::DelegationRequest::LIST_ACCESS_KEYS, user);
  if (!rows) return PublicFailure(rows.error());
  std::vector<AccessKeyInfo> keys;
  for (const proto::DelegationToken& row : *rows) keys.push_back(PublicAccessKey(row));
  return keys;
}

Result<AccessKeyInfo> RemoveAccessKey(const Options& options, std::string_view id) {
  // A secret that was given by mistake must not reach the master's audit log.
  if (const auto number = ParseAccessKeyId(id); !number) {
    return PublicFailure(
        picket::Error(Code::kInvalidArgument, number.error().message).WithNextStep("see 'picket s3 key ls'"));
  }
  proto::DelegationRequest request;
  request.set_action(proto::DelegationRequest::CANCEL_ACCESS_KEY);
  request.set_access_key_id(std::string(id));
  const auto response = SendDelegation(options, request);
  if (!response) return PublicFailure(response.error());
  return PublicAccessKey(response->token());
}

}  // namespace picket::client
