#include "master/operations/security/access_keys.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/identity/fenced_credential.h"
#include "common/security/access_key.h"

namespace picket {

Result<proto::DelegationToken> AccessKeys::Issue(const std::string& owner, const proto::DelegationRequest& request,
                                                 std::span<const std::string> sequencers, Batch* batch) {
  if (request.comment().size() > kMaxCommentBytes || !IsPrintable(request.comment())) {
    return Fail(Code::kInvalidArgument,
                fmt::format("an access key's comment must be printable text of at most {} bytes", kMaxCommentBytes));
  }
  if (request.lifetime_ms() > kMaxLifetimeDays * uint64_t{24h / 1ms}) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("a lifetime can be at most {} days", kMaxLifetimeDays))
                    .WithNextStep("omit it for a key that does not expire"));
  }
  if (principals_.Find(Role::kUser, owner)->revoked()) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("user '{}' has been revoked", Printable(owner)))
                    .WithNextStep("see 'picket user ls'"));
  }
  proto::DelegationToken key;
  key.set_owner(owner);
  key.set_comment(request.comment());
  key.set_issued_ms(table_.NowMs());
  if (request.lifetime_ms() != 0) key.set_expires_ms(key.issued_ms() + static_cast<int64_t>(request.lifetime_ms()));
  PICKET_TRY(table_.Allocate(batch, &key, max_per_user_, sequencers));
  key.set_access_key_id(EncodeAccessKeyId(key.number(), env_.Random()));
  table_.Put(batch, key);
  return key;
}

Result<proto::DelegationToken> AccessKeys::Cancel(const proto::DelegationRequest& request, Batch* batch) {
  auto key = Find(request.access_key_id());
  if (!key && key.error().detail == ErrorDetail::kInvalidToken) {
    return Fail(Error(Code::kNotFound, key.error().message).WithNextStep("see 'picket s3 key ls'"));
  }
  if (!key) return key;
  const proto::Caller& caller = request.caller();
  if (!caller.superuser() && caller.user() != key->owner() && !PICKET_MUTANT(access_key_remover)) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("user '{}' may not remove access key {}",
                                                           Printable(caller.user()), key->access_key_id()))
                    .WithNextStep("ask its owner or a superuser"));
  }
  PICKET_TRY(table_.Remove(batch, std::span(&*key, 1)));
  return key;
}

Result<proto::DelegationToken> AccessKeys::Find(std::string_view id) {
  const auto number = ParseAccessKeyId(id);
  if (!number) return Fail(number.error());
  auto key = table_.FindByNumber(*number);
  if (!key && key.error().detail != ErrorDetail::kInvalidToken) return key;
  if (key && (key->access_key_id() == id || PICKET_MUTANT(access_key_id))) return key;
  if (*number >= kFirstFencedNumber) {
    return Fail(
        InvalidAccessKey(fmt::format("access key {} has ended with its lock, was removed or has expired", id))
            .WithNextStep("take the lock again, and start over with a key from 'picket s3 key create --fenced'"));
  }
  return Fail(InvalidAccessKey(
      fmt::format("access key {} is unknown: it was removed or revoked, has expired or is of another cluster", id)));
}

Result<std::string> AccessKeys::SecretOf(std::string_view id) {
  const auto key = Find(id);
  if (!key) return Fail(key.error());
  const auto salt = table_.EnsureSalt(key->owner());
  if (!salt) return Fail(salt.error());
  return SecretAccessKey(DeriveUserKey(secret_, *salt), id);
}

}  // namespace picket
